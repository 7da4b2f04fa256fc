package upgrade

import (
	"flag"
	"testing"
)

var full = flag.Bool("upgrade.full", false, "every pair of operators, and the cases that wait for a long limit")

// Long skips a test that takes many seconds, unless -upgrade.full or -run asks for it. It is
// exported for package upgrade_test.
func Long(t *testing.T) {
	t.Helper()
	if !*full && flag.Lookup("test.run").Value.String() == "" {
		t.Skip("takes many seconds: name it by -run, or try -upgrade.full")
	}
}
