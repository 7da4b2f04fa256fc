package surface

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var (
	update   = flag.Bool("update", false, "freeze the whole API, as for a release")
	checkout = flag.String("checkout", "../../..", "the directory of the module to examine")
)

const frozenFile = "testdata/surface.txt"

// TestSurface checks that the API still has every line of the frozen list, which holds the released names. New API may
// change until it is released. With -v, the test logs the number of exported names.
//
// An interface is one line with all its methods, because applications implement ours, and adding a method breaks them
// too. As in Go's compatibility promise, unkeyed struct literals and struct comparisons are not covered.
func TestSurface(t *testing.T) {
	packages, err := load(*checkout)
	if err != nil {
		t.Fatal(err)
	}
	logCounts(t, packages)
	present := slices.Sorted(maps.Keys(list(packages)))

	frozen, err := os.ReadFile(frozenFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(frozen)) {
		line = strings.TrimSpace(line)
		if slices.Contains(present, line) {
			continue
		}
		t.Errorf("gone: %s", line)

		name, _, _ := strings.Cut(line, " ")
		for _, now := range present {
			if strings.HasPrefix(now, name+" ") {
				t.Logf("now:  %s", now)
			}
		}
	}
	if t.Failed() {
		t.Fatalf("This breaks programs. If users gain, delete these lines from %s, and add an upgrade step to "+
			"the changelog.", frozenFile)
	}

	if *update {
		if err := os.WriteFile(frozenFile, []byte(strings.Join(present, "\n")+"\n"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}
