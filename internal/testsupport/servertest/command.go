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

// Operator returns the upgrade command whose arguments are the words of line. The word RELEASE stands for Release.
func (s *Server) Operator(line string) *exec.Cmd {
	args := strings.Fields(line)
	if i := slices.Index(args, "RELEASE"); i >= 0 {
		args[i] = s.Release
	}
	return s.Upgrade(args...)
}

// BeginRun starts the command Operator(line). wait checks that it exits with code and prints each of want, and returns
// its output as one line.
func (s *Server) BeginRun(line string) (wait func(code int, want ...string) string) {
	s.Helper()
	exits := s.Expect(s.Operator(line))
	return func(code int, want ...string) string {
		s.Helper()
		out := OneLine(exits(code))
		for _, text := range want {
			if !strings.Contains(out, text) {
				s.Errorf("%s has not printed %q:\n%s", line, text, out)
			}
		}
		return out
	}
}

// Run is BeginRun, and waits.
func (s *Server) Run(line string, code int, want ...string) string {
	s.Helper()
	return s.BeginRun(line)(code, want...)
}

// AwaitOutput repeats the command Operator(line) until it prints text, whatever its exit code is.
func (s *Server) AwaitOutput(line, text string) {
	s.Helper()
	s.Await(line+" prints "+text, func() bool {
		out, _ := s.Begin(s.Operator(line))()
		return strings.Contains(OneLine(out), text)
	})
}

// OneLine undoes the wrapping and alignment of a command's output.
func OneLine(out string) string { return strings.Join(strings.Fields(out), " ") }
