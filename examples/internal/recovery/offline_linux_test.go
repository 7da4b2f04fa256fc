package recovery

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// elsewhere returns an upgrade command of binary, whose working directory has no server.
func (s app) elsewhere(binary string, args ...string) *exec.Cmd {
	cmd := s.Command(binary, append([]string{"upgrade"}, args...)...)
	cmd.Dir = s.TempDir()
	return cmd
}

// onTerminal runs cmd with a terminal as its output, expects code, and returns the lines of the screen.
func (s app) onTerminal(cmd *exec.Cmd, code int) []string {
	s.Helper()
	master, slave := termtest.Open(s, 200, 24)
	cmd.Stdout, cmd.Stderr = slave, slave
	cmd.Env = append(cmd.Env, "NO_COLOR=1")
	s.Must(cmd.Start())
	slave.Close()

	text, _ := io.ReadAll(master) // ends with an error when the command has closed the terminal
	if cmd.Wait(); cmd.ProcessState.ExitCode() != code {
		s.Fatalf("%s: exit code %d, want %d:\n%s", cmd, cmd.ProcessState.ExitCode(), code, text)
	}
	screen := termtest.NewScreen(s, 200, 24)
	screen.Write(text)
	return strings.Split(screen.Text(), "\n")
}

// journalSays runs status on a terminal while the server does not respond. It wants each of texts, and returns the first
// suggestion.
func (s app) journalSays(binary string, texts ...string) (suggestion string) {
	s.Helper()
	lines := s.onTerminal(s.elsewhere(binary, "status"), upgradecmd.CodeUnknown)
	screen := strings.Join(strings.Fields(strings.Join(lines, " ")), " ")
	for _, text := range texts {
		if !strings.Contains(screen, text) {
			s.Errorf("status lacks %q:\n%s", text, strings.Join(lines, "\n"))
		}
	}

	for _, line := range lines {
		if next, found := strings.CutPrefix(line, "Next:  "); found {
			suggestion, _, _ = strings.Cut(next, "  #")
		}
	}
	return suggestion
}

// paste runs a suggested command line in a shell, with --yes.
func (s app) paste(suggestion string, code int) {
	s.Helper()
	cmd := s.Command("sh", "-c", suggestion+" --yes")
	cmd.Dir = s.TempDir()
	s.Expect(cmd)(code)
}

func TestCommandsFindTheServerFromAnyDirectory(t *testing.T) {
	s := start(t)
	s.Run("--yes RELEASE", 0)
	s.Expect(s.elsewhere(s.Path("app"), "status", "--strict"))(0)
	s.Expect(s.elsewhere(s.Path(".app.previous"), "status"))(0)

	// A copy of the installation must not command the original's server.
	copied := filepath.Join(s.TempDir(), "copy")
	s.Expect(s.Command("cp", "-a", s.Dir, copied))(0)
	s.Expect(s.elsewhere(filepath.Join(copied, "app"), "rollback", "--yes"))(upgradecmd.CodeUnknown)
	s.Serves(release)

	s.Expect(s.elsewhere(s.Path("app"), "rollback", "--yes"))(0)
	s.Serves(previous)
}

func TestCommandsDoNotGuessBetweenServersOfOneBinary(t *testing.T) {
	s := start(t)
	s.Run("status", 0)
	listener := proctest.Listen(t)
	listener.Close()
	s.Must(os.Mkdir(s.Path("second"), 0o700))
	s.Must(os.Link(s.Path("release.pub"), s.Path("second/release.pub")))
	second := s.Command(s.Path("app"))
	second.Dir = s.Path("second")
	second.Env = append(second.Env, "ADDR="+listener.Addr().String())
	s.Must(second.Start())
	defer second.Wait()
	defer second.Process.Kill()

	s.Await("both servers are recorded", func() bool {
		text, _ := os.ReadFile(s.Path(".app.started"))
		return strings.Contains(string(text), "/second/")
	})
	out := s.Expect(s.elsewhere(s.Path("app"), "restart", "--yes"))(upgradecmd.CodeUnknown)
	if strings.Count(out, "APP_DIR=") != 2 {
		t.Errorf("the command does not offer both directories:\n%s", out)
	}
}

func TestStatusOfAReleaseThatCrashesOnTrial(t *testing.T) {
	s := start(t, "UNWATCHED="+both)
	s.WriteFile(release+lastWords, []byte("exit"), 0o644)
	s.beginUpgrade()
	s.AwaitLog(release + lastWords)
	s.Await("the server has exited", func() bool { return len(s.Processes()) == 0 })

	wanted := []string{"app " + release + " is not serving", "is not running", "is on trial", release + lastWords}
	s.journalSays(s.Path(".app.previous"), wanted...)
	suggestion := s.journalSays(s.Path("app"), wanted...)

	// Scripts get the error that they know, and the same account.
	var result struct {
		Error  struct{ Reason, Next string }
		Status api.Status
	}
	out := s.Expect(s.elsewhere(s.Path("app"), "status", "-o", "json"))(upgradecmd.CodeUnknown)
	s.Must(json.Unmarshal([]byte(out), &result))
	sent := result.Status.Situation
	if result.Error.Reason != reasons.Unreachable || !strings.Contains(result.Error.Next, "put-back") || sent == nil {
		t.Errorf("JSON: %s", out)
	}

	// Nothing supervises this server, so the suggestion leaves its start to the operator.
	s.paste(suggestion, upgradecmd.CodeNeedsHands)
	if next := s.journalSays(s.Path("app"), "app "+previous, "was restored"); !strings.HasPrefix(next, "start the server") {
		t.Errorf("after the rollback, the suggestion is %q", next)
	}
	s.startAfter("true")
}

func TestStatusOfAReleaseThatHangsOnTrial(t *testing.T) {
	s := start(t)
	reached, _ := s.PauseAt(release + lastWords)
	s.beginUpgrade()
	reached(1)

	s.paste(s.journalSays(s.Path("app"), "app "+release+" is not serving", "does not respond"), 0)
	s.Serves(previous)
}

func TestStatusOfAReleaseThatCrashesAfterItsTrial(t *testing.T) {
	s := start(t, "UNWATCHED="+both)
	s.Run("--yes RELEASE", 0)
	s.fault("panic")
	s.Await("the server has exited", func() bool { return len(s.Processes()) == 0 })

	suggestion := s.journalSays(s.Path("app"), "app "+release+" is not serving", "installed only recently", "panic: ")
	s.paste(suggestion, upgradecmd.CodeNeedsHands)
	s.startAfter("true")

	// Nothing leads back to the release, and the operator can end the warning.
	again := s.Expect(s.elsewhere(s.Path("app"), "put-back", "--yes"))(upgradecmd.CodeRefused)
	if !strings.Contains(again, "nothing, if the rollback was what you wanted") {
		t.Errorf("a second put-back prints:\n%s", again)
	}
	s.Run("status --strict", upgradecmd.CodeDrift, release+" was rolled back on its machine", "upgrade unstage")
	s.Run("unstage", 0)
	s.Run("status --strict", 0)
}

// A server that was stopped on purpose, or has never been upgraded, needs a start and no rollback.
func TestStatusOfAStoppedServerBlamesNoRelease(t *testing.T) {
	s := start(t)
	for _, version := range []string{previous, release} {
		if version == release {
			s.startAfter("true")
			s.Run("--yes RELEASE", 0)
		}
		s.Run("status", 0)
		s.Stop()
		s.Await("the server has exited", func() bool { return len(s.Processes()) == 0 })

		next := s.journalSays(s.Path("app"), "app "+version+" is not serving")
		if !strings.Contains(next, "start the server") {
			t.Errorf("the suggestion for %s is %q", version, next)
		}
	}
}
