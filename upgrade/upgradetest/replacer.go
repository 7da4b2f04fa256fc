// Package upgradetest tests upgrades. [Rehearse] upgrades and rolls back your own server in a go test.
// [TestReplacer] tests a custom [upgrade.Replacer].
package upgradetest

import (
	"context"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A Target is the fixture for [TestReplacer]: the [upgrade.Replacer] under test, and functions that inspect the
// location where it installs binaries. The suite identifies binaries by the names "one", "two" and "three". Initially,
// "one" must be installed.
type Target struct {
	// Replacer is the implementation under test.
	Replacer upgrade.Replacer

	// Again returns a new Replacer for the same location, as a restarted process would create it. It must share no
	// state with the first one except the files.
	Again func() upgrade.Replacer

	// Installed returns the name of the binary that starting the server would run now, or an error if that binary is
	// missing or incomplete. It is called concurrently with the Replacer's methods.
	Installed func() (string, error)

	// Attributes describes the installed binary's mode, owner and capabilities. Use non-default attributes, so that the
	// suite notices if they are lost.
	Attributes func() (string, error)

	// Left lists leftover files: everything in the location except the installed and the previous binary.
	Left func() ([]string, error)

	// Release returns a verified release that contains the named binary.
	Release func(binary string) archive.Verified
	// Damaged is like Release, but reading the binary from the returned release must fail before its end.
	Damaged func(binary string) archive.Verified
}

// TestReplacer tests that an implementation of [upgrade.Replacer] meets the interface's contract. It calls newTarget
// once for each subtest; newTarget must register any cleanup with t.
//
// One requirement cannot be tested through the interface, so test it yourself: a machine crash at any moment must leave
// either the old or the new binary installed.
func TestReplacer(t *testing.T, newTarget func(t *testing.T) Target) {
	for _, c := range clauses {
		t.Run(c.name, func(t *testing.T) {
			if err := c.check(t.Context(), newTarget(t)); err != nil {
				t.Errorf("%v\nthe contract says: %s", err, c.contract)
			}
		})
	}
}

// A clause is one requirement of the Replacer contract, with a check that fails if it is violated. Each check relies on
// the other requirements as little as possible.
type clause struct {
	name     string
	contract string
	check    func(ctx context.Context, x Target) error
}
