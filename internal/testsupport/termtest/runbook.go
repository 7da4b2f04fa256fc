package termtest

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A Runbook is a page whose screens are fenced blocks, each below a line <!-- screen: NAME -->.
type Runbook struct {
	Path   string
	Update bool // rewrite a screen that differs, instead of failing
}

// Check compares the screen name with a part of output: from the first line that contains first to the next one
// that contains last, with the lines into which that was wrapped.
func (r Runbook) Check(t testing.TB, name, output, first, last string) {
	t.Helper()
	page, err := os.ReadFile(r.Path)
	if err != nil {
		t.Skip(err) // this copy of the module lacks the docs
	}
	head := "<!-- screen: " + name + " -->\n```\n"
	before, rest, found := strings.Cut(string(page), head)
	shown, after, closed := strings.Cut(rest, "```\n")
	seen := excerpt(output, first, last)
	switch {
	case !found || !closed:
		t.Errorf("%s has no screen %q", r.Path, name)
	case seen == "":
		t.Errorf("for the screen %q there is nothing from %q to %q in:\n%s", name, first, last, output)
	case maskVolatile(seen) == maskVolatile(shown):
	case !r.Update:
		t.Errorf("%s shows as the screen %q:\n%s\nThe command has printed this; -update writes it there:\n%s", r.Path, name, shown, seen)
	default:
		if err := os.WriteFile(r.Path, []byte(before+head+seen+"```\n"+after), 0o644); err != nil {
			t.Error(err)
		}
	}
}

// excerpt returns the lines of output from the first that contains first to the next that contains last, including its
// wrapped continuation. It returns "" if either is missing.
func excerpt(output, first, last string) string {
	lines := slices.Collect(strings.Lines(output))
	from := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, first) })
	if from < 0 {
		return ""
	}
	lines = lines[from:]
	to := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, last) })
	if to < 0 {
		return ""
	}
	end := to + 1
	for end < len(lines) && isWrapped(lines[to], lines[end]) {
		end++
	}
	return strings.Join(lines[:end], "")
}

// isWrapped reports whether next is a wrapped continuation of line: it is indented further, and is not a table row.
func isWrapped(line, next string) bool {
	indent := func(s string) int { return len(s) - len(strings.TrimLeft(s, " ")) }
	return indent(next) > indent(line) && !strings.Contains(strings.TrimSpace(next), "  ")
}

// maskVolatile masks the parts of a screen that vary between test runs: times, sizes, PIDs, run IDs, digests, keys,
// member names, leadership, the output of a failed binary, and line wrapping. It keeps versions and counts.
func maskVolatile(screen string) string {
	volatile := regexp.MustCompile(`(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d(:\d\dZ?)?|\b(\d+m )?[\d.]+m?s\b|[\d.]+ [kMG]?B\b|` +
		`process \d+|\(\d+\)|run [0-9A-Z]{4,}|plan [0-9a-f]+|\b[0-9a-f]{6}\.\.[0-9a-f]{4}|\b[0-9A-F]{16}\b|\bm\d\b`)
	screen = regexp.MustCompile(`(?s)\n    \| .*?(\n  [a-z]+  |\nNext:|$)`).ReplaceAllString(screen, " | $1")
	screen = strings.ReplaceAll(strings.Join(strings.Fields(screen), " "), " (leader)", "")
	return volatile.ReplaceAllString(screen, "#")
}
