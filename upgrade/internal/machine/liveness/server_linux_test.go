package liveness

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// variable makes the test binary a server, which logs its input and exits at the end of it.
const variable = "LIVENESS_TEST_SERVER"

func TestMain(m *testing.M) {
	if os.Getenv(variable) == "" {
		os.Exit(m.Run())
	}
	fmt.Fprintln(os.Stderr, "an earlier line")
	fmt.Println("running")
	_, _ = io.Copy(os.Stderr, os.Stdin)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install copies the test binary to a new directory, and returns its path.
func install(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "app")
	self, err := os.Executable()
	must(t, err)
	must(t, exec.Command("cp", self, path).Run())
	return path
}

// A process is a running server.
type process struct {
	*exec.Cmd
	input io.WriteCloser
}

// start returns once the binary at path runs. Its standard error goes to log.
func start(t *testing.T, log io.Writer, path string, args ...string) process {
	cmd := exec.Command(path, args...)
	cmd.Env = []string{variable + "=1"}
	cmd.Stderr = log
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)

	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	_, err = bufio.NewReader(output).ReadString('\n')
	must(t, err)
	return process{cmd, input}
}

// exit makes the process log its last words and exit.
func (p process) exit(t *testing.T, words string) {
	_, err := io.WriteString(p.input, words)
	must(t, err)
	must(t, p.input.Close())
	must(t, p.Wait())
}

func find(t *testing.T, path string) *Server {
	s := Find(t.Context(), path, "upgrade")
	if s == nil {
		t.Fatal("the server was not found")
	}
	t.Cleanup(s.Close)
	return s
}

func TestWhichProcessesCount(t *testing.T) {
	for name, c := range map[string]struct {
		after  func(t *testing.T, path string) // runs after the server's exit
		counts bool
	}{
		"none":                 {func(*testing.T, string) {}, false},
		"another command":      {func(t *testing.T, path string) { start(t, nil, path, "upgrade", "status") }, false},
		"another installation": {func(t *testing.T, _ string) { start(t, nil, install(t)) }, false},
		"other arguments":      {func(t *testing.T, path string) { start(t, nil, path, "migrate") }, true},
		"a stopped process": {func(t *testing.T, path string) {
			must(t, start(t, nil, path).Process.Signal(syscall.SIGSTOP))
		}, true},
		"a replaced binary": {func(t *testing.T, path string) {
			start(t, nil, path)
			must(t, os.Rename(install(t), path))
		}, true},
		"the previous binary": {func(t *testing.T, path string) {
			previous := binfile.Program{Path: path}.PreviousPath()
			must(t, os.Rename(path, previous))
			start(t, nil, previous)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			path := install(t)
			server := start(t, nil, path)
			s := find(t, path)
			if !s.HasProcess() {
				t.Error("the running server does not count")
			}

			server.exit(t, "")
			c.after(t, path)
			if got := s.HasProcess(); got != c.counts {
				t.Errorf("HasProcess is %v", got)
			}
		})
	}
}

func TestInvisibleServerIsNotFound(t *testing.T) {
	if Find(t.Context(), install(t), "upgrade") != nil {
		t.Error("found a server without a process")
	}
}

func TestOutputFromALogFile(t *testing.T) {
	path := install(t)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	defer log.Close()
	server := start(t, log, path)
	s := find(t, path)

	server.exit(t, "\x1b[31mapp.conf: syntax error\x1b[0m\n")
	if got := s.Output(t.Context()); !slices.Equal(got, []string{"app.conf: syntax error"}) {
		t.Errorf("output: %q", got)
	}
}

func TestOutputIsNotTakenFromAPipe(t *testing.T) {
	path := install(t)
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	server := start(t, w, path)
	s := find(t, path)
	must(t, w.Close())

	server.exit(t, "app.conf: syntax error\n")
	if got := s.Output(t.Context()); got != nil {
		t.Errorf("output: %q", got)
	}
	if text, _ := io.ReadAll(r); string(text) != "an earlier line\napp.conf: syntax error\n" {
		t.Errorf("the reader of the log got %q", text)
	}
}
