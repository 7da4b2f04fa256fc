package main

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// TestRollbackTime leaves identical code and each bad release of the demo, with this library and with the last one that
// observes no rollback. No rollback may be held or raise an alarm. The times are only logged, for the manual.
func TestRollbackTime(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	for _, test := range []struct {
		name     string // a value of --break, or any other for identical code
		operator bool   // the release reaches all members, and an operator rolls it back
	}{
		{"identical", true}, {breakErrors, true}, {breakLeading, true},
		{"START", false}, {"REJOIN", false}, {breakErrors, false}, {breakLeading, false}, {breakApply, false},
	} {
		kind := "automatic"
		if test.operator {
			kind = "operator"
		}
		t.Run(kind+"/"+test.name, func(t *testing.T) {
			var took []time.Duration
			for _, library := range []string{committest.Oldest, "current"} {
				t.Run(library[:7], func(t *testing.T) {
					took = append(took, timeRollback(t, library, breaks[test.name], test.operator).Round(100*time.Millisecond))
				})
			}
			t.Log("released and current:", took)
		})
	}
}

// timeRollback installs the bad release b, and returns how long it takes to leave it. For an automatic rollback, that
// includes the failed upgrade.
func timeRollback(t *testing.T, library string, b breakage, operator bool) time.Duration {
	c := newTestCluster(t)
	if b.timeout > 0 {
		c.memberTimeout = b.timeout
	}
	canaryMustJudge := b.fault == faults.Errors && !operator
	if canaryMustJudge {
		c.minHealthy = 0 // the default trial lasts until there is evidence
	}

	binary := func(n int, fault faults.Kind) string {
		if library != committest.Oldest {
			return c.write("built/"+versionName(n), n, fault)
		}
		return releasedBinary(t, library, versionName(n), "main.spoilt="+string(fault))
	}
	good, bad := binary(0, faults.None), binary(1, b.fault)
	c.begin(good)
	c.write(releasePath, 1, b.fault)
	c.stageBinary(1, bad)
	c.load.warm(t.Context())
	leaderMustBeJudged := b.fault == breaks[breakLeading].fault && !operator
	if canaryMustJudge || leaderMustBeJudged {
		c.must(c.Baseline(t.Context()))
	}

	began := time.Now()
	if operator {
		c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch", "--skip-check", "canary-analysis")
		began = time.Now()
		c.run(upgradecmd.CodeOK, c.nodes[0], "rollback", "--yes", "--watch")
	} else {
		c.run(upgradecmd.CodeFailed, c.nodes[0], "start", "--watch")
	}

	// A run that times out can end before its member has rolled back.
	for _, n := range c.nodes {
		c.await(n.id+" runs the previous version", func() bool { return c.infos()[n.id].Version == versionName(0) })
	}
	took := time.Since(began)

	c.allRun(0)
	c.await("no alarm is left", func() bool { return len(c.status().Alarms) == 0 })
	if a := c.status().Analysis; a != nil && a.Evidence.Version == versionName(0) && a.Evidence.Verdict == tracking.VerdictDegraded {
		t.Errorf("the restored version is degraded: %+v", a)
	}
	return took
}
