// Package tiertest assigns tests to tiers. The environment variable LEADERLAST_TIER selects one:
//
//	quick  the default, for go test ./...
//	ci     also the long tests; .ci/run
//	proof  also the long matrices and repetitions; make proof
//
// A test that omits work for a later tier reports that tier as its attribute "tier". .ci/run reads
// it from the output of go test -json, and runs only those tests again in the ci tier.
package tiertest

import (
	"cmp"
	"flag"
	"os"
	"slices"
	"testing"
)

const variable = "LEADERLAST_TIER"

// A Tier includes the tiers before it.
type Tier string

// The tiers, in order.
const (
	Quick Tier = "quick"
	CI    Tier = "ci"
	Proof Tier = "proof"
)

// Selected returns the selected tier, for setup that tests share. Do not omit work based on it:
// unlike Runs, it does not mark a test to be rerun.
func Selected() Tier { return cmp.Or(Tier(os.Getenv(variable)), Quick) }

// Runs reports whether the selected tier includes tier. Use it to choose the cases of a test.
func Runs(t testing.TB, tier Tier) bool {
	t.Helper()
	order := []Tier{Quick, CI, Proof}
	selected := Selected()
	if !slices.Contains(order, selected) {
		t.Fatalf("%s is %q; set it to one of %v", variable, selected, order)
	}
	if slices.Index(order, selected) >= slices.Index(order, tier) {
		return true
	}
	if _, benchmark := t.(*testing.B); !benchmark {
		t.Attr("tier", string(tier))
	}
	return false
}

// Need skips the test unless the selected tier includes tier. If no tier is selected, it does not
// skip a test that -run asks for.
func Need(t testing.TB, tier Tier) {
	t.Helper()
	if os.Getenv(variable) == "" && flag.Lookup("test.run").Value.String() != "" {
		return
	}
	if !Runs(t, tier) {
		t.Skipf("long test: set %s=%s", variable, tier)
	}
}

// Slow moves a test to the ci tier only because of its duration. Unlike after Need, it still runs under the race
// detector, which .ci/run applies to the quick tier.
func Slow(t testing.TB) {
	t.Helper()
	if !Race {
		Need(t, CI)
	}
}
