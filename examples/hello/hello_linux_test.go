package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func TestMain(m *testing.M) {
	proctest.Guard()
	os.Exit(m.Run())
}

// hello makes the versions of this server.
type hello struct{ *servertest.Builds }

// installHello installs version 1.0.0, which listens on the server's address.
func installHello(server *servertest.Server, addedFiles ...string) hello {
	builds := &servertest.Builds{Product: "hello", Package: ".", Variables: []string{"main.addr"}}
	builds.AddedFiles = addedFiles
	server.Cleanup(builds.Remove)
	server.CopyFile("hello", builds.Binary(server, "1.0.0", "main.addr="+server.Addr))
	server.Tool = server.Path("hello")
	server.Run("keygen --no-password --out release", 0)
	return hello{builds}
}

// release packs and signs a version that listens on addr as VERSION.zip, with the commands that the README shows.
func (h hello) release(server *servertest.Server, version string, counter int, addr string) (file string) {
	dir := "build-" + version
	file = version + ".zip"
	h.Write(server, server.Path(filepath.Join(dir, "bin/linux", runtime.GOARCH, "hello")), version, "main.addr="+addr)
	server.Run(fmt.Sprintf("pack --version %s --counter %d --stored --out %s %s", version, counter, file, dir), 0)
	server.Run("sign --key release.key "+file, 0)
	return file
}

// The smallest server upgrades itself without losing a request, and rolls back a release that cannot start.
func TestHello(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := servertest.New(t)
	versions := installHello(s)
	good := versions.release(s, "1.1.0", 2, s.Addr)
	bad := versions.release(s, "1.2.0", 3, "nowhere")

	// Like most clients, this one keeps its connection.
	get := func() (string, error) {
		text, err := servertest.ReadResponse(http.Get(s.URL("/")))
		return strings.TrimSpace(text), err
	}
	request := func() error {
		_, err := get()
		return err
	}

	s.Start(s.Command("./hello"))
	s.Await("the server answers", func() bool {
		if s.Crashed() {
			t.Fatal("the server has exited")
		}
		return request() == nil
	})

	stopTraffic := s.WantNoFailure(request)
	s.Run(good+" --yes", 0, "finished: hello 1.1.0")
	stopTraffic()
	if text, err := get(); err != nil || text != "hello from 1.1.0" {
		t.Errorf("serves %q, %v", text, err)
	}

	s.Run(bad+" --yes", upgradecmd.CodeFailed, "1.2.0")
	if text, err := get(); err != nil || text != "hello from 1.1.0" {
		t.Errorf("after one that does not start: serves %q, %v", text, err)
	}
	s.Stop()
}
