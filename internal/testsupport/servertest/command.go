package servertest

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Command returns a command with the server's working directory and environment. Kill also kills its process.
func (s *Server) Command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir = s.Dir
	cmd.Env = slices.Concat([]string{"PATH=" + os.Getenv("PATH")}, s.Env, []string{s.marker})
	return cmd
}

// Begin starts cmd. wait returns its combined output and its exit code.
func (s *Server) Begin(cmd *exec.Cmd) (wait func() (string, int)) {
	s.Helper()
	var out strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, s.Timeout
	s.Must(cmd.Start())
	timeout := time.AfterFunc(s.Timeout, func() { cmd.Process.Kill() })
	return func() (string, int) {
		s.Helper()
		if err := cmd.Wait(); !timeout.Stop() {
			s.Fatalf("%s: timed out after %v (%v):\n%s", cmd, s.Timeout, err, &out)
		}
		return out.String(), cmd.ProcessState.ExitCode()
	}
}

// Expect starts cmd. wait returns its combined output, and fails the test unless it exits with the given code.
func (s *Server) Expect(cmd *exec.Cmd) (wait func(code int) string) {
	s.Helper()
	result := s.Begin(cmd)
	return func(want int) string {
		s.Helper()
		out, code := result()
		if code != want {
			s.Fatalf("%s: exit code %d, want %d:\n%s", cmd, code, want, out)
		}
		return out
	}
}

// Upgrade returns the command "Tool upgrade args...".
func (s *Server) Upgrade(args ...string) *exec.Cmd {
	return s.Command(s.Tool, append([]string{"upgrade"}, args...)...)
}
