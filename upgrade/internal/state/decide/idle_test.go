package decide

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// A loneMember is one machine in one state of the record. No other member takes a step, no time passes, and an action
// that fails does so every time.
type loneMember struct {
	View
	leaves bool // its process exits
}

// does carries out s as the engine does, with the outcome that causes the most writes: the release is unavailable, and
// preparing fails.
func (l *loneMember) does(s Step) {
	own := l.Run.Turn(l.Self)
	fail := func(reason string) {
		if own != nil {
			l.Run = l.FailTurn(*own, reason, "").Run
		}
	}
	report := l.Reports[l.Self]
	switch s.Do {
	case ActSwap:
		l.Run = s.Run
	case ActReport:
		report.Boot = l.Boot
		report.Addr = l.Local.Addr
		report.Program = l.Local.Digest
		report.Version = l.Local.Version
		report.Previous = l.Local.Previous
		report.Lacks = l.Local.FetchFailure
		report.Rejoin = l.Local.Rejoin
		report.Holds = l.Local.VerifiedSums
		if report.Holds != "" {
			report.HoldsFor = l.Run.ID
		}
		if l.AcceptedTurn() != nil {
			report.Last = &tracking.LastWord{Run: l.Run.ID, Attempt: own.Attempt, State: tracking.Done}
		}
		report.Last = cmp.Or(l.LostBinary(), report.Last)
	case ActFetchRelease:
		switch {
		case own != nil:
		case l.Standalone():
			l.Run = l.FailRun(l.Draft(), l.Self, "ArchiveLost", "").Run
		default:
			l.Local.ArchiveMissing = true
			l.Local.FetchFailure = &tracking.Lack{Run: l.Run.ID, Reason: "ArchiveLost", Refused: true}
		}
		fail("ArchiveLost")
	case ActCheck:
		report.Checked = &tracking.Checked{Run: l.Run.ID, Reason: "ArchiveLost", Text: "does not have the release"}
	case ActWritePlan:
		l.Plan = tracking.Plan{Run: l.Run.ID, Members: []string{l.Self}, Rules: three().Plan.Rules}
	case ActPrepare:
		fail("PrepareFailed")
	case ActRequestRestart:
		l.Local.Drained = true
		l.Local.Nonce = "n2"
		l.Local.LeaseExpired = false
		r := l.Draft()
		r.Turn(l.Self).Asked, r.Turn(l.Self).Answer = "n2", ""
		l.Run = r
	case ActUndrain:
		l.Local.Drained = false
		l.Local.Nonce = ""
	case ActTransferLeadership:
		l.Local.TransferAttempts = l.Local.TransferAttempts + 1
		l.Local.TransferRetryIn = time.Minute
	case ActInstallAndRestart:
		l.leaves = true
	case ActCleanUp:
		l.Local.NeedsCleanup = false
		l.Local.Drained = false
		l.Local.Nonce = ""
	case ActSweep:
		l.Local.StaleBlobs = false
	case ActDeletePrevious:
		l.Local.CommitApplied = true
	}
	l.Reports[l.Self] = report
}

// In every state of the record, a member becomes idle within a few steps, and makes no write that changes nothing.
func TestEveryStateBecomesIdle(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const most = 12            // steps; a turn has nine
	const leads, ofTurn = 8, 9 // in bits
	bits := []func(v *View, own *tracking.Turn){
		func(v *View, _ *tracking.Turn) { v.Local.VerifiedSums = "" },
		func(v *View, _ *tracking.Turn) { v.Local.NeedsCleanup = true },
		func(v *View, _ *tracking.Turn) { v.Local.Drained, v.Local.Nonce = true, "n1" },
		func(v *View, _ *tracking.Turn) { v.Local.LeaseExpired = true },
		func(v *View, _ *tracking.Turn) { v.Local.RollbackReason = "hung" },
		func(v *View, _ *tracking.Turn) { v.Local.CannotRollBack = "hangs" },
		func(v *View, _ *tracking.Turn) { v.Local.RestartError = "no such file" },
		func(v *View, _ *tracking.Turn) { v.Local.Digest, v.Local.Version = "new", "2" },
		func(v *View, _ *tracking.Turn) { v.lead("m2") },
		func(_ *View, own *tracking.Turn) { own.OldBoot = "b0" },
		func(_ *View, own *tracking.Turn) { own.Asked, own.Answer = "n1", "n1" },
	}
	states := []tracking.State{"", tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted, tracking.TurnFailed}
	worlds := 0
	for _, standalone := range []bool{true, false} {
		for _, kind := range []string{tracking.KindUpgrade, tracking.KindRollback} {
			for _, status := range []tracking.Status{tracking.None, tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed} {
				for _, wish := range []tracking.Wish{tracking.Go, tracking.Pause, tracking.Cancel} {
					for _, state := range states {
						if state != "" && status != tracking.Working {
							continue
						}
						for set := range 1 << len(bits) {
							if state == "" && set>>ofTurn > 0 || standalone && set>>leads&1 > 0 {
								continue
							}
							v := three()
							if standalone {
								v.Members, v.Plan.Members = v.Members[:1], v.Plan.Members[:1]
							}
							v.Run.Kind = kind
							v.Run.Status = status
							v.Run.Wish = wish
							own := tracking.Turn{Member: "m1", Attempt: 1, State: state, Since: v.Now, Budget: time.Hour, Digest: "new", OldBoot: "b1", NewBoot: "b1"}
							for k, do := range bits {
								if set>>k&1 > 0 {
									do(&v, &own)
								}
							}
							if state != "" {
								v.Run.Turns = []tracking.Turn{own}
							}
							worlds++
							name := fmt.Sprintf("alone %v, %s %s, wish %q, turn %q, what is so %b", standalone, kind, status, wish, state, set)
							if way := stepsIfUnsettled(&loneMember{View: v}, most); way != nil {
								t.Fatalf("%s: no rest after %d steps:\n%q", name, most, way)
							}
						}
					}
				}
			}
		}
	}
	t.Log(worlds, "states")
}

// stepsIfUnsettled returns the steps of l if it does not become idle within most steps, or makes a write that changes
// nothing.
func stepsIfUnsettled(l *loneMember, most int) (way []string) {
	for range most {
		s := Next(l.View)
		if s.Do == ActNothing || l.leaves {
			return nil
		}
		before := l.View
		before.Run.Turns = slices.Clone(before.Run.Turns)
		l.does(s)
		way = append(way, fmt.Sprint(s.Do, " ", l.Run.LastState))
		if s.Do == ActSwap && !before.Changes(l.Run) {
			return append(way, "that changes nothing")
		}
	}
	return way
}

// A member is not notified of its election. Followers must therefore poll whenever a leader has work to do, since the
// leader may be gone.
func TestFollowersPollLeadership(t *testing.T) {
	acts := 0
	for _, status := range []tracking.Status{tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed} {
		for _, wish := range []tracking.Wish{tracking.Go, tracking.Pause, tracking.Cancel} {
			for _, back := range []bool{false, true} {
				v := three()
				v.Run.Status = status
				v.Run.Wish = wish
				v.Run.Turns = nil
				if back {
					v.Run.Back.Of = v.Run.ID
				}
				v.lead("m2")
				follows := Next(v)
				v.lead("m1")
				if Next(v).Do == ActNothing {
					continue
				}
				acts++
				if follows.Do == ActNothing && follows.Wait == 0 {
					t.Errorf("%s, wish %q, goes back %v: only the leader has something to do, and m1 would not notice that it leads", status, wish, back)
				}
			}
		}
	}
	if acts < 6 {
		t.Errorf("a leader acts in %d states: this tested nothing", acts)
	}
}
