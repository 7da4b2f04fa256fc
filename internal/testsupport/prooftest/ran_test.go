package prooftest

import (
	"encoding/json"
	"errors"
	"flag"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/testsupport/deptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var results = flag.String("prooftest.results", "", "directory with the output of go test -json of all steps")

// mayBeSkipped are the tests that no step of .ci/run has to run.
var mayBeSkipped = []string{
	"internal/testsupport/proctest.TestServers",    // a child process of TestGuard
	"upgrade.TestServed",                           // a child process of BenchmarkAutoRollback
	"upgrade/internal/enginetest/simtest.TestSoak", // make soak
	"internal/testsupport/prooftest.TestAllRan",    // runs after all others
}

// Each test and subtest that a step skipped has passed in another, unless it belongs to a later tier. Before a merge,
// each promise also has a test that has passed. A part of make proof covers only some of the promises.
func TestAllRan(t *testing.T) {
	if *results == "" {
		t.Skip("needs the results of .ci/run")
	}
	files, err := filepath.Glob(filepath.Join(*results, "*"))
	if err != nil {
		t.Fatal(err)
	}
	var all []io.Reader
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		all = append(all, f)
	}
	var required [][]string
	if tiertest.Selected() != tiertest.Proof {
		for _, p := range readPromises(t) {
			required = append(required, p.Tests)
		}
	}
	missing, err := notPassed(io.MultiReader(all...), required, tiertest.Selected())
	if err != nil {
		t.Fatalf("read the results in %s: %v", *results, err)
	}
	for _, name := range missing {
		t.Errorf("%s has passed in no step: fix it, or give it a step that does not skip it", name)
	}
}

// notPassed reads events of go test -json, and returns the tests that never passed although they were skipped and
// belong to tier, as "package.Test/subtest". It adds each required list of which no test passed.
func notPassed(events io.Reader, required [][]string, tier tiertest.Tier) ([]string, error) {
	passed, wanted, later := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for d := json.NewDecoder(events); ; {
		var e struct{ Action, Package, Test, Key, Value string }
		if err := d.Decode(&e); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(e.Package, deptest.Module+"/") + "." + e.Test
		switch {
		case e.Action == "pass":
			passed[name] = true
		case e.Action == "attr" && e.Key == "tier":
			later[name] = e.Value == string(tiertest.Proof) && tier != tiertest.Proof
		case e.Action == "skip" && e.Test != "" && !later[name] && !slices.Contains(mayBeSkipped, name):
			wanted[name] = true
		}
	}
	maps.DeleteFunc(wanted, func(name string, _ bool) bool { return passed[name] })
	for _, row := range required {
		if !slices.ContainsFunc(row, func(name string) bool { return passed[name] }) {
			wanted[strings.Join(row, " or ")] = true
		}
	}
	return slices.Sorted(maps.Keys(wanted)), nil
}

func TestNotPassed(t *testing.T) {
	events := strings.ReplaceAll(`
{"Action":"pass","Package":"MODULE/a","Test":"TestPassed"}
{"Action":"skip","Package":"MODULE/a","Test":"TestPassed"}
{"Action":"skip","Package":"MODULE/a","Test":"TestPassedLater"}
{"Action":"pass","Package":"MODULE/a","Test":"TestPassedLater"}
{"Action":"skip","Package":"MODULE/b","Test":"TestPassed"}
{"Action":"skip","Package":"MODULE/a","Test":"TestPartly/cell"}
{"Action":"pass","Package":"MODULE/a","Test":"TestPartly"}
{"Action":"fail","Package":"MODULE/a","Test":"TestFailed"}
{"Action":"skip","Package":"MODULE/upgrade/internal/enginetest/simtest","Test":"TestSoak"}
{"Action":"skip","Package":"MODULE/without/tests"}
`, "MODULE", deptest.Module)
	rows := [][]string{{"a.TestAbsent", "a.TestPassed"}, {"a.TestAbsent", "a.TestFailed"}}
	got, err := notPassed(strings.NewReader(events), rows, tiertest.CI)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"a.TestAbsent or a.TestFailed", "a.TestPartly/cell", "b.TestPassed"}, got); diff != "" {
		t.Error(diff)
	}
	if _, err := notPassed(strings.NewReader(`{"Action":"pa`), nil, tiertest.CI); err == nil {
		t.Error("results that are cut off were read without an error")
	}
}

// Only make proof has to run a test of the proof tier, unless a promise has no other test.
func TestNotPassedByTier(t *testing.T) {
	const events = `
{"Action":"attr","Package":"a","Test":"TestLong","Key":"tier","Value":"ci"}
{"Action":"skip","Package":"a","Test":"TestLong"}
{"Action":"attr","Package":"a","Test":"TestMatrix","Key":"tier","Value":"proof"}
{"Action":"skip","Package":"a","Test":"TestMatrix"}
{"Action":"attr","Package":"a","Test":"TestPromise","Key":"tier","Value":"proof"}
{"Action":"skip","Package":"a","Test":"TestPromise"}`
	for tier, want := range map[tiertest.Tier][]string{
		tiertest.CI:    {"a.TestLong", "a.TestPromise"},
		tiertest.Proof: {"a.TestLong", "a.TestMatrix", "a.TestPromise"},
	} {
		got, err := notPassed(strings.NewReader(events), [][]string{{"a.TestPromise"}}, tier)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v; want %q", tier, got, err, want)
		}
	}
}
