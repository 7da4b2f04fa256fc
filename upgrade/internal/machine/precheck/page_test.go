package precheck

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// docs/reference/reasons.md has one row for each check and for no other, and says whether it can be skipped as
// ValidateSkip does. For the checks of a machine it also says whether they block.
func TestPageListsChecks(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/reasons.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "\n## Checks\n")
	missing := map[string]bool{}
	for _, k := range allChecks() {
		missing[k.id] = true
	}
	effects := map[string]string{}
	for _, q := range (Machine{}).list() {
		effects[q.id] = map[api.Severity]string{api.Blocker: "blocks", api.Warning: "warns"}[q.severity]
	}
	row := regexp.MustCompile("^\\| `([a-z-]+)` \\| ([^|]+) \\| (yes|no) \\| [^|]+ \\|$")
	for line := range strings.SplitSeq(text, "\n") {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := row.FindStringSubmatch(line)
		if cells == nil {
			t.Errorf("this row lacks a check, its effect, yes or no, or what it checks: %s", line)
			continue
		}
		id, effect, skippable := cells[1], cells[2], cells[3]
		switch err := ValidateSkip([]string{id}); {
		case !missing[id]:
			t.Errorf("%s is no check, or is on the page twice", id)
		case (skippable == "yes") != (err == nil):
			t.Errorf("can %s be skipped? The page says %s, and ValidateSkip returns %v", id, skippable, err)
		case effects[id] != "" && effects[id] != effect:
			t.Errorf("%s %s, and the page says that it %s", id, effects[id], effect)
		}
		delete(missing, id)
	}
	for id := range missing {
		t.Errorf("%s has no row in docs/reference/reasons.md", id)
	}
}
