package enginetest

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// Versions of a Replicated cluster of three, for Want.
const (
	AllOld = "m1 1.0.0, m2 1.0.0, m3 1.0.0"
	AllNew = "m1 1.1.0, m2 1.1.0, m3 1.1.0"
	OnlyM2 = "m1 1.0.0, m2 1.1.0, m3 1.0.0"
	ButM1  = "m1 1.0.0, m2 1.1.0, m3 1.1.0"
)

// Run returns the run on record.
func (c *Replicated) Run() runstate.Run { return c.Machines["m1"].Run() }

// Await waits until ok reports true for the run, and fails the test after two hours.
func (c *Replicated) Await(what string, ok func(runstate.Run) bool) runstate.Run {
	c.T.Helper()
	for end := time.Now().Add(2 * time.Hour); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		if r := c.Run(); ok(r) {
			return r
		}
	}
	c.T.Fatalf("never %s:\n%s", what, c.Machines["m1"].Transcript())
	return runstate.Run{}
}

// AwaitLine waits for a line of that type about a member.
func (c *Replicated) AwaitLine(member, kind string) (line tracking.Line) {
	c.T.Helper()
	c.Await(member+" "+kind, func(r runstate.Run) bool {
		for _, line = range r.Log {
			if line.Member == member && line.Type == kind {
				return true
			}
		}
		return false
	})
	return line
}

// Settles waits until the run has ended, and a rollback that follows it too. It returns how the upgrade has ended.
func (c *Replicated) Settles() tracking.Ending {
	c.T.Helper()
	c.Await("ended", func(r runstate.Run) bool { return r.Status != tracking.Working && !r.GoesBack() })
	c.After(5 * time.Second)
	history, err := c.At("m1").History(c.Ctx)
	c.Must(err)
	for _, e := range history {
		if e.Kind == tracking.KindUpgrade {
			return e
		}
	}
	c.T.Fatalf("the history has no upgrade: %+v", history)
	return tracking.Ending{}
}

// Want fails the test unless the members have these versions.
func (c *Replicated) Want(versions string) {
	c.T.Helper()
	if got := c.Versions(); got != versions {
		c.T.Fatalf("versions: %s, want %s\n%s", got, versions, c.Machines["m1"].Transcript())
	}
}

// WantEnd waits as Settles does. It fails the test unless the upgrade has ended for that reason, which is "" if it has
// finished, with text in its result and these versions.
func (c *Replicated) WantEnd(reason, text, versions string) tracking.Ending {
	c.T.Helper()
	e := c.Settles()
	if e.Reason != reason || !strings.Contains(e.Text, text) {
		c.T.Fatalf("ended for %q: %s\nwant %q and %q\n%s", e.Reason, e.Text, reason, text, c.Machines["m1"].Transcript())
	}
	c.Want(versions)
	return e
}

// Status returns the status as m1 has it.
func (c *Replicated) Status() upgrade.Status {
	c.T.Helper()
	s, err := c.At("m1").Status(c.Ctx)
	c.Must(err)
	return s
}
