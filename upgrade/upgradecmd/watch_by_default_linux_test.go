package upgradecmd

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
)

// The test repeats itself on a real terminal: once as a job of its own, and once from a script.
func TestWatchByDefault(t *testing.T) {
	const variable = "LEADERLAST_TEST_STARTED_AS"
	if as := os.Getenv(variable); as != "" {
		checkWhichCommandsWait(t, as == "job")
		return
	}

	self := []string{os.Args[0], "-test.run=^TestWatchByDefault$"}
	commands := map[string][]string{
		"job":    self,
		"script": slices.Concat([]string{"sh", "-c", `"$@"; exit`, "sh"}, self),
	}
	for as, words := range commands {
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Env = append(os.Environ(), variable+"="+as)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if shown, code := termtest.Run(t, cmd); code != 0 {
			t.Errorf("as a %s:\n%s", as, shown)
		}
	}
}

func checkWhichCommandsWait(t *testing.T, isJob bool) {
	tests := []struct {
		script, line string
		redirected   bool
		waits        bool
	}{
		{script: "alone-staged", line: "start", waits: isJob},
		{script: "cluster-retry", line: "retry", waits: isJob},
		{script: "alone-staged", line: "start --watch --yes", waits: true},
		{script: "alone-staged", line: "start --watch=false", waits: false},
		{script: "alone-staged", line: "start --pause-after 1", waits: false},
		{script: "alone-staged", line: "start", redirected: true, waits: false},
		{script: "alone-finished", line: "rollback --yes", waits: false},
	}
	for _, tc := range tests {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(begun))
			r := &running{result: make(chan error, 1)}
			r.setup = setup{width: 80, height: 24, onlyErr: tc.redirected, args: upgradeWords(tc.line)}
			r.server = newFakeServer(t, loadScript(t, tc.script))
			root := r.root(t)
			root.SetArgs(r.args)
			root.SetIn(os.Stdin)
			r.result <- root.Execute()
			r.wait(t)

			text := r.text()
			returnedEarly := strings.Contains(text, "has not finished")
			hasResult := strings.Contains(text, "finished: ")
			if r.code != CodeOK || hasResult != tc.waits || returnedEarly == tc.waits {
				t.Errorf("%+v:\n%s", tc, text)
			}
		})
	}
}
