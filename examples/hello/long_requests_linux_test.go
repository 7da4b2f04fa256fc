package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A throttled download would take over a minute, which is longer than a drain may last. Its rate still empties the
// socket buffers often enough for the server to see progress.
const (
	largeFileSize = 128 << 20
	chunkSize     = 64 << 10
	chunkInterval = 32 * time.Millisecond
)

// The README's server, unchanged but for its handlers, upgrades while a real browser holds an EventSource and curl
// downloads a large file.
func TestLongRequests(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	curl := hosttest.Tool(t, "curl")
	browser := browsertest.Start(t, browsertest.Config{})

	server := installWithHandlers(t)
	wantDigest := writeLargeFile(server)
	server.Start(server.Command("./hello"))
	server.Await("the server answers", func() bool {
		_, err := greeting(server)
		return err == nil
	})

	browser.Open("http://" + server.Addr + "/page")
	browser.AwaitText("event from 1.0.0")
	stopTraffic := server.StartTraffic(func() error {
		_, err := greeting(server)
		return err
	})
	finishDownload := startDownload(server, curl)

	// The upgrade waits for the download, and the old version serves meanwhile.
	awaitExit := server.Expect(server.Upgrade("--yes", "1.1.0.zip"))
	if !awaitBusy(server, "GET /download") {
		t.Fatalf("the upgrade has ended without waiting for the download:\n%s", awaitExit(0))
	}
	expectGreeting(server, "hello from 1.0.0")

	if digest := finishDownload(); !bytes.Equal(digest, wantDigest) {
		t.Errorf("the download has the digest %x, want %x", digest, wantDigest)
	}

	// The event stream is still open, and does not hold up the upgrade.
	awaitExit(0)
	expectGreeting(server, "hello from 1.1.0")
	browser.AwaitText("event from 1.1.0")

	if traffic := stopTraffic(); traffic.Failed > 0 {
		t.Errorf("%d of %d short requests failed, the first with: %v", traffic.Failed, traffic.Sent, traffic.FirstError)
	}
}

// installWithHandlers builds main.go together with testdata/handlers.go. It installs version 1.0.0, with the release
// 1.1.0.zip beside it.
func installWithHandlers(t *testing.T) *servertest.Server {
	server := servertest.New(t)
	installHello(server, "testdata/handlers.go").release(server, "1.1.0", 2, server.Addr)
	return server
}

// writeLargeFile creates the file that the server offers for download, and returns its digest.
func writeLargeFile(server *servertest.Server) []byte {
	file, err := os.Create(server.Path("large.bin"))
	server.Must(err)
	defer file.Close()

	digest := sha256.New()
	_, err = io.CopyN(io.MultiWriter(file, digest), rand.NewChaCha8([32]byte{1}), largeFileSize)
	server.Must(err)
	return digest.Sum(nil)
}

// startDownload starts curl, and returns once the first bytes have arrived. The download proceeds slowly but steadily
// until finish is called, which reads the remainder at full speed and returns the digest of the whole.
func startDownload(server *servertest.Server, curl string) (finish func() []byte) {
	var stderr strings.Builder
	cmd := server.Command(curl, "--disable", "--silent", "--show-error", "--fail", "http://"+server.Addr+"/download")
	cmd.Stderr = &stderr
	output, err := cmd.StdoutPipe()
	server.Must(err)
	server.Must(cmd.Start())

	digest := sha256.New()
	if _, err := io.CopyN(digest, output, chunkSize); err != nil {
		err = errors.Join(err, cmd.Wait())
		server.Fatalf("the download does not begin: %v\n%s", err, &stderr)
	}

	unthrottled := make(chan struct{})
	result := make(chan error, 1)
	go func() {
		err := copyThrottled(digest, output, unthrottled)
		result <- errors.Join(err, cmd.Wait())
	}()

	return func() []byte {
		close(unthrottled)
		server.Await("curl has exited", func() bool { return len(result) > 0 })
		if err := <-result; err != nil {
			server.Fatalf("the download has failed: %v\n%s", err, &stderr)
		}
		return digest.Sum(nil)
	}
}

// copyThrottled copies all of src to dst: one chunk in each interval until unthrottled is closed, and then the rest.
func copyThrottled(dst io.Writer, src io.Reader, unthrottled <-chan struct{}) error {
	for {
		select {
		case <-unthrottled:
		case <-time.After(chunkInterval):
		}

		_, err := io.CopyN(dst, src, chunkSize)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// awaitBusy waits until the status command reports that the upgrade waits for route. It returns false if the upgrade
// ends first.
func awaitBusy(server *servertest.Server, route string) (busy bool) {
	server.Await("the status names "+route, func() bool {
		output, err := server.Upgrade("status", "-o", "json").Output()
		if err != nil {
			return false // a server that is restarting may not answer
		}
		var status upgrade.Status
		server.Must(json.Unmarshal(output, &status))

		wait := status.Waiting
		busy = wait != nil && wait.Reason == reasons.MemberBusy && strings.Contains(wait.Message, route)
		ended := status.FinalState != nil
		return busy || ended
	})
	return busy
}

// shortClient opens a connection for each request, so an answer shows that the server still accepts.
var shortClient = &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

// greeting returns the answer of the README's own handler.
func greeting(server *servertest.Server) (string, error) {
	response, err := shortClient.Get("http://" + server.Addr)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET /: %s", response.Status)
	}
	text, err := io.ReadAll(response.Body)
	return strings.TrimSpace(string(text)), err
}

func expectGreeting(server *servertest.Server, want string) {
	server.Helper()
	got, err := greeting(server)
	if err != nil || got != want {
		server.Fatalf("the server answers %q, want %q (error: %v)", got, want, err)
	}
}
