package journal

import (
	"strings"
	"testing"
)

// A server is recognized by its arguments, which are not stored in the journal.
func TestSumArgs(t *testing.T) {
	args := []string{"kvd", "serve", "--password", "secret"}
	g := &Guard{ArgsSum: SumArgs(args)}
	if !g.OfServer(args) || g.ArgsSum == SumArgs(args) || strings.Contains(g.ArgsSum, "secret") {
		t.Errorf("%q does not tell %q", g.ArgsSum, args)
	}
	for _, other := range [][]string{nil, args[:3], {"kvd", "serve", "--passwordsecret"}, {"kvd", "serve", "--password", "secre", "t"}} {
		if g.OfServer(other) {
			t.Errorf("%q are taken for %q", other, args)
		}
	}
	earlier := &Guard{Args: args}
	if !earlier.OfServer(args) || earlier.OfServer(args[:3]) || (*Guard)(nil).OfServer(args) {
		t.Error("as an earlier version has written it")
	}
}
