package upgradetest_test

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

// newTarget stands for a function that returns a Target for your own Replacer, such as one that uses a privileged
// helper. This package's tests have a complete one.
func newTarget(t *testing.T) upgradetest.Target { return upgradetest.Target{} }

// The test of an implementation is one line.
func ExampleTestReplacer() {
	_ = func(t *testing.T) { upgradetest.TestReplacer(t, newTarget) }
	// Output:
}
