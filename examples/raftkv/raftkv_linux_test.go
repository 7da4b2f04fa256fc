package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestMain(m *testing.M) {
	proctest.Guard()
	os.Exit(m.Run())
}

// certify writes into dir the certificates of the member with index i, whose raft port is l.
func certify(t *testing.T, ca *democerts.Authority, i int, l net.Listener, dir string) {
	t.Helper()
	ca.Addresses = []net.IP{l.Addr().(*net.TCPAddr).IP}
	if err := ca.Write(dir, raft.ServerID(fmt.Sprint("m", i+1))); err != nil {
		t.Fatal(err)
	}
}

// A member is a directory with a server in it.
type member struct {
	dir, addr string
	log       bytes.Buffer
	ended     chan error
}

// run runs a command of the operator on the machine of m.
func (m *member) run(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command("./raftkv", append([]string{"upgrade"}, args...)...)
	cmd.Dir = m.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("raftkv upgrade %v: %v\n%s", args, err, out)
	}
	return string(out)
}

// ask sends a request, and returns the answer.
func (m *member) ask(ctx context.Context, method, key, value string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return send(ctx, method, m.addr, key, value)
}

// write sets a key on the current leader.
func write(ctx context.Context, members []*member, key, value string) error {
	var err error
	for ctx.Err() == nil {
		for _, m := range members {
			if _, err = m.ask(ctx, http.MethodPut, key, value); err == nil {
				return nil
			}
		}
		time.Sleep(5 * time.Millisecond) // poll until there is a leader
	}
	return fmt.Errorf("%w, after: %w", context.Cause(ctx), err)
}

// Three members upgrade themselves, the leader last, while clients write, and nothing
// that was acknowledged is lost.
func TestRoll(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	binary, err := linktest.Link(".", nil, "main.version")
	if err != nil {
		t.Fatal(err)
	}
	versions := t.TempDir()
	build := func(version, path string) {
		t.Helper()
		if err := binary.Write(path, map[string]string{"main.version": version}); err != nil {
			t.Fatal(err)
		}
	}
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	var members []*member
	var all []string
	for i := range 3 {
		free, peers := proctest.Listen(t), proctest.Listen(t)
		m := &member{dir: filepath.Join(versions, fmt.Sprint("m", i+1)), addr: free.Addr().String(), ended: make(chan error, 1)}
		members, all = append(members, m), append(all, fmt.Sprintf("m%d=%s", i+1, peers.Addr()))
		freeport.Release(free)
		freeport.Release(peers)
		build("1.0.0", filepath.Join(m.dir, "raftkv"))
		certify(t, ca, i, peers, m.dir)
	}
	first := members[0]
	first.run(t, "keygen", "--no-password", "--out", "release")
	key, err := os.ReadFile(filepath.Join(first.dir, "release.pub"))
	if err != nil {
		t.Fatal(err)
	}
	build("1.1.0", filepath.Join(first.dir, "build/bin/linux/amd64/raftkv"))
	first.run(t, "pack", "--version", "1.1.0", "--counter", "2", "--stored", "--out", "1.1.0.zip", "build")
	first.run(t, "sign", "--key", "release.key", "1.1.0.zip")

	for i, m := range members {
		if err := os.WriteFile(filepath.Join(m.dir, "release.pub"), key, 0o644); err != nil {
			t.Fatal(err)
		}
		server := exec.Command("./raftkv", "-id", fmt.Sprint("m", i+1), "-http", m.addr,
			"-members", strings.Join(all, ","),
			"-tls-ca", democerts.CAFile, "-tls-cert", democerts.CertFile, "-tls-key", democerts.KeyFile)
		server.Dir, server.Stdout, server.Stderr = m.dir, &m.log, &m.log
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		go func() { m.ended <- server.Wait() }()
	}
	defer func() {
		for _, p := range proctest.Marked(proctest.Variable + "=" + os.Getenv(proctest.Variable)) {
			if exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.Pid)); strings.HasPrefix(exe, versions) {
				p.Signal(syscall.SIGTERM) // the watchdog may have become the server
			}
		}
		for i, m := range members {
			<-m.ended
			if t.Failed() {
				t.Logf("m%d:\n%s", i+1, m.log.String())
			}
		}
	}()

	begun, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := write(begun, members, "/first", "yes"); err != nil {
		t.Fatal(err)
	}
	for i, m := range members {
		for got := ""; got != "yes"; { // it may not even listen yet
			if got, err = m.ask(begun, http.MethodGet, "/first", ""); begun.Err() != nil {
				t.Fatalf("m%d does not serve: %q, %v", i+1, got, err)
			}
		}
	}
	var wrote atomic.Int64
	writing, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for n := int64(1); write(writing, members, fmt.Sprint("/", n), fmt.Sprint(n)) == nil; n++ {
			wrote.Store(n)
			time.Sleep(5 * time.Millisecond) // all members have one disk here
		}
	}()
	read := make([]int, len(members))
	var readers sync.WaitGroup
	for i, m := range members {
		readers.Go(func() {
			for writing.Err() == nil {
				got, err := m.ask(writing, http.MethodGet, "/first", "")
				if writing.Err() == nil && (err != nil || got != "yes") {
					t.Errorf("m%d answered %q after %d reads, %v", i+1, got, read[i], err)
					return
				}
				read[i]++
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	text := first.run(t, "1.1.0.zip", "--yes")
	stop()
	<-ended
	readers.Wait()
	if !strings.Contains(text, "finished: raftkv 1.1.0") || !strings.Contains(text, "hands over leadership") {
		t.Errorf("the upgrade:\n%s", text)
	}
	want, err := os.ReadFile(filepath.Join(first.dir, "build/bin/linux/amd64/raftkv"))
	if err != nil {
		t.Fatal(err)
	}
	last := wrote.Load()
	if last == 0 {
		t.Error("nothing was written meanwhile")
	}
	for i, m := range members {
		if got, err := os.ReadFile(filepath.Join(m.dir, "raftkv")); err != nil || !bytes.Equal(got, want) {
			t.Errorf("m%d has another program: %v", i+1, err)
		}
		for end := time.Now().Add(30 * time.Second); time.Now().Before(end); { // it follows the leader
			if got, err := m.ask(t.Context(), http.MethodGet, fmt.Sprint("/", last), ""); err == nil && got != "" {
				break
			}
		}
		for n := int64(1); n <= last; n++ {
			if got, err := m.ask(t.Context(), http.MethodGet, fmt.Sprint("/", n), ""); err != nil || got != fmt.Sprint(n) {
				t.Fatalf("m%d has %q for write %d of %d, %v", i+1, got, n, last, err)
			}
		}
	}
	t.Logf("%d writes, %d reads of each member\n%s", last, read, text)
}
