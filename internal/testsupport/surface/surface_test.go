package surface

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "add what is new to the list of the public surface")

const golden = "testdata/surface.txt"

// TestSurface checks that the API still has every line of the recorded list. New API may change until it is added to
// the list, and lines are never removed.
//
// An interface is one line with all its methods, because applications implement ours, and adding a method breaks them
// too. As in Go's compatibility promise, unkeyed struct literals and struct comparisons are not covered.
func TestSurface(t *testing.T) {
	data, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	var kept []string
	if len(data) > 0 {
		kept = strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	}
	packages, err := load("../../..")
	if err != nil {
		t.Fatal(err)
	}
	lines := list(packages, kept)
	for _, line := range kept {
		if lines[line] {
			continue
		}
		t.Errorf("gone: %s", line)
		name, _, _ := strings.Cut(line, " ")
		for _, now := range slices.Sorted(maps.Keys(lines)) {
			if strings.HasPrefix(now, name+" ") {
				t.Errorf("      now %s", now)
			}
		}
		if strings.HasPrefix(line, name+" type interface{") {
			t.Errorf("%s is frozen: give a new method a small interface of its own, as httpapi.Historian is", name)
		}
	}
	for _, line := range kept {
		delete(lines, line)
	}
	switch {
	case t.Failed():
		t.Errorf("this breaks programs that use it: let it stay, beside what is new (-update takes nothing out of %s)",
			golden)
	case len(lines) == 0:
	case *update:
		kept = slices.AppendSeq(kept, maps.Keys(lines))
		slices.Sort(kept)
		if err := os.WriteFile(golden, []byte(strings.Join(kept, "\n")+"\n"), 0o666); err != nil {
			t.Fatal(err)
		}
	default:
		t.Logf("%d lines are new, and free to change until `go test ./internal/testsupport/surface -update` adds them to %s:\n%s",
			len(lines), golden, strings.Join(slices.Sorted(maps.Keys(lines)), "\n"))
	}
}
