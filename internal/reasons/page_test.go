package reasons

import (
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"
)

// docs/reasons.md has one row for each reason and for no other, with the comment of the constant as its meaning.
// The page's tables of checks are tested in upgrade/internal/precheck.
func TestPage(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/reasons.md")
	if err != nil {
		t.Fatal(err)
	}
	text, _, _ := strings.Cut(string(page), "\n## Checks\n")
	missing := sentences(t, source(t, token.NewFileSet())[self])
	row := regexp.MustCompile("^\\| `(\\w+)` \\| ([^|]+) \\| ([^|]+\\.) \\| [^|]+ \\|$")
	seenAs := regexp.MustCompile(`^((wait|failure|refusal|member|feed|notice)(, |$))+$`)
	for line := range strings.SplitSeq(text, "\n") {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := row.FindStringSubmatch(line)
		if cells == nil {
			t.Errorf("this row lacks a reason, where it is seen, a sentence, or what to do: %s", line)
			continue
		}
		name, seen, meaning := cells[1], cells[2], cells[3]
		switch sentence, ok := missing[name]; {
		case !ok:
			t.Errorf("%s is no constant, or is on the page twice", name)
		case meaning != sentence:
			t.Errorf("%s: the page says %q, and the constant %q", name, meaning, sentence)
		case !seenAs.MatchString(seen):
			t.Errorf("%s is seen as %q, which the page does not explain", name, seen)
		}
		delete(missing, name)
	}
	for name := range missing {
		t.Errorf("%s has no row in docs/reasons.md", name)
	}
}
