// Package servertest runs a real server binary for a test: it builds the binary and its releases, installs it in a
// temporary directory, starts and stops it, runs its upgrade commands and sends it traffic. No process outlives the
// test binary, however that exits. Package upgradetest and the tests of the examples share this harness, whose servers
// need Linux.
package servertest

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// DefaultTimeout allows for a slow machine, and for a trial that waits a minute or more for clients that have stopped.
const DefaultTimeout = 4 * time.Minute

// A Server is one installation without a supervisor. Its methods fail the embedded test on an error.
// The test may change the exported fields before it calls Start.
type Server struct {
	testing.TB
	Label   string        // names the server above its output
	Root    string        // temporary directory, removed after the test
	Dir     string        // working directory, which contains the binary; Root/app by default
	Addr    string        // unused address on a loopback IP of its own
	Env     []string      // environment of the server and its commands, which otherwise inherit only PATH
	Tool    string        // binary that runs the upgrade commands
	Release string        // archive that the word RELEASE stands for in Operator
	Timeout time.Duration // time limit of each command and each wait

	// These say how Request reaches Addr.
	Network        string // "tcp" by default
	Dial           func(ctx context.Context, network, addr string) (net.Conn, error)
	TLS            *tls.Config   // nil for plain HTTP
	RequestTimeout time.Duration // Timeout if zero

	marker  string // environment entry that identifies the processes of this server
	reaper  *reaper
	process *process // the process from the latest call of Start
}

// New creates an empty installation. After the test it kills all its processes, and logs the server's last output if
// the test has failed.
func New(t testing.TB) *Server {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("upgrading a real server in a test requires Linux, where all of its processes can be found and stopped")
	}
	s := &Server{TB: t, Label: "the server", Addr: FreeAddr(t), Timeout: DefaultTimeout}
	s.Network = "tcp"
	s.Dial = new(net.Dialer).DialContext
	s.marker = "LEADERLAST_TEST_SERVER=" + rand.Text()
	root, err := os.MkdirTemp("", "server-") // t.TempDir can be too long for a Unix socket
	s.Must(err)
	s.reaper, err = startReaper(s.marker, root)
	s.Must(err)
	t.Cleanup(s.reaper.finish)
	s.Root, err = filepath.EvalSymlinks(root)
	s.Must(err)
	s.Dir = filepath.Join(s.Root, "app")
	s.Must(os.Mkdir(s.Dir, 0o755))
	t.Cleanup(func() {
		t.Helper()
		if s.Kill(); t.Failed() && s.ServerLog() != "" {
			lines := strings.SplitAfter(s.ServerLog(), "\n")
			tail := max(0, len(lines)-40)
			t.Logf("last output of %s at %s:\n%s", s.Label, s.Addr, strings.Join(lines[tail:], ""))
			if i := slices.IndexFunc(lines[:tail], func(l string) bool { return strings.HasPrefix(l, "panic: ") }); i >= 0 {
				t.Logf("its first panic:\n%s", strings.Join(lines[i:i+12], ""))
			}
		}
	})
	return s
}

// FreeAddr returns an unused address on a loopback IP of its own, which a server can bind repeatedly.
func FreeAddr(t testing.TB) string {
	t.Helper()
	free := proctest.Listen(t)
	freeport.Release(free)
	return free.Addr().String()
}

// Must fails the test if err is not nil.
func (s *Server) Must(err error) {
	s.Helper()
	must(s, err)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Path resolves a relative name against Dir.
func (s *Server) Path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.Dir, name)
}

// WriteFile creates the file Path(name) and its parent directories. A binary can be executed at once.
func (s *Server) WriteFile(name string, content []byte, mode os.FileMode) {
	s.Helper()
	WriteFile(s, s.Path(name), content, mode)
}

// CopyFile copies the file source to Path(name), with its mode.
func (s *Server) CopyFile(name, source string) {
	s.Helper()
	CopyFile(s, s.Path(name), source)
}

// WriteFile is Server.WriteFile for any path.
func WriteFile(t testing.TB, path string, content []byte, mode os.FileMode) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	syscall.ForkLock.RLock() // a child forked meanwhile would keep the file open: "text file busy"
	defer syscall.ForkLock.RUnlock()
	must(t, os.WriteFile(path, content, mode))
}

// CopyFile is Server.CopyFile for any path.
func CopyFile(t testing.TB, path, source string) {
	t.Helper()
	content, err := os.ReadFile(source)
	must(t, err)
	info, err := os.Stat(source)
	must(t, err)
	WriteFile(t, path, content, info.Mode().Perm())
}

func (s *Server) logPath() string { return filepath.Join(s.Root, "log") }

// ServerLog returns everything that the server has written to stdout and stderr, over all its starts.
func (s *Server) ServerLog() string {
	text, _ := os.ReadFile(s.logPath()) // missing before the first start
	return string(text)
}

// Await waits until done returns true. what describes that condition.
func (s *Server) Await(what string, done func() bool) {
	s.Helper()
	Await(s, s.Timeout, what, done)
}

// Await is Server.Await for a test without a Server.
func Await(t testing.TB, timeout time.Duration, what string, done func() bool) {
	t.Helper()
	if !Poll(timeout, done) {
		t.Fatalf("timed out after %v waiting until %s", timeout, what)
	}
}

// AwaitLog waits until ServerLog contains text.
func (s *Server) AwaitLog(text string) {
	s.Helper()
	s.Await("the server logs "+text, func() bool { return strings.Contains(s.ServerLog(), text) })
}

// Poll reports whether done returns true within the timeout.
func Poll(timeout time.Duration, done func() bool) bool {
	for end := time.Now().Add(timeout); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
