package upgradecmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
)

// These screens of the runbook come from a scripted server. The tests of examples/raftserver see the others on a real
// cluster.
func TestRunbookScreens(t *testing.T) {
	book := termtest.Runbook{Path: filepath.Join(here, "../../docs/guides/runbook.md"), Update: *update}
	r := run(t, setup{script: "cluster-working", width: 110, args: []string{"upgrade", "status"}, change: isHeld})
	example := strings.NewReplacer("provd", "raftkvd", "4.11.2", "1.0.0", "4.12.0", "1.1.0")
	book.Check(t, "canary-held", example.Replace(r.text()), "✗ raftkvd", "is intended")
}

// No screen of the runbook goes unchecked.
func TestRunbookScreensAreNamed(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/runbook.md")
	if err != nil {
		t.Skip(err) // the module was taken without it
	}
	tests := ""
	for _, file := range []string{"runbook_test.go", "../../examples/raftserver/runbook_linux_test.go",
		"../../examples/raftserver/disk_linux_test.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests += string(text)
	}
	for _, m := range regexp.MustCompile("(?s)(?:<!-- screen: (\\S+) -->\n)?```(\\w*)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		isRecipe := m[2] == "sh" || m[2] == "yaml"
		if checked := regexp.MustCompile(`(Check\(t, |shows\()"` + m[1] + `"`); !isRecipe && !checked.MatchString(tests) {
			t.Errorf("no test sees the screen %q:\n%s", m[1], m[3])
		}
	}
}
