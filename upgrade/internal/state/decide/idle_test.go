package decide

import (
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// A loneMember is one machine in one state of the record. No other member takes a step, no time passes, and an action
// that fails does so every time.
type loneMember struct {
	View
	leaves bool // its process exits
}

// perform carries out step as the engine does, with the outcome that causes the most writes: the release is
// unavailable, and preparing fails.
func (l *loneMember) perform(step Step) {
	own := l.Run.Turn(l.Self)
	failOwnTurn := func(reason string) {
		if own != nil {
			l.Run = l.FailTurn(*own, reason, "").Run
		}
	}

	report := l.Reports[l.Self]
	switch step.Do {
	case ActSwap:
		l.Run = step.Run
	case ActReport:
		l.update(&report)
	case ActFetchRelease:
		switch {
		case own != nil:
			failOwnTurn("ArchiveLost")
		case l.Standalone():
			l.Run = l.FailRun(l.Draft(), l.Self, "ArchiveLost", "").Run
		default:
			l.Local.ArchiveMissing = true
			l.Local.FetchFailure = &runstate.Lack{Run: l.Run.ID, Reason: "ArchiveLost", Refused: true}
		}
	case ActCheck:
		report.Checked = &runstate.Checked{Run: l.Run.ID, Reason: "ArchiveLost", Text: "does not have the release"}
	case ActWritePlan:
		l.Plan = runstate.Plan{Run: l.Run.ID, Members: []string{l.Self}, Rules: three().Plan.Rules}
	case ActPrepare:
		failOwnTurn("PrepareFailed")
	case ActRequestRestart:
		l.Local.Drained = true
		l.Local.Nonce = "n2"
		l.Local.LeaseExpired = false
		l.Run = l.Draft()
		l.Run.Turn(l.Self).Asked = "n2"
		l.Run.Turn(l.Self).Answer = ""
	case ActUndrain:
		l.Local.Drained = false
		l.Local.Nonce = ""
	case ActTransferLeadership:
		l.Local.TransferAttempts++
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

// update brings the member's report up to date.
func (l *loneMember) update(report *runstate.Report) {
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
		report.Last = &runstate.LastWord{Run: l.Run.ID, Attempt: l.Run.Turn(l.Self).Attempt, State: tracking.Done}
	}
	if lost := l.LostBinary(); lost != nil {
		report.Last = lost
	}
}

// In every state of the record, a member becomes idle within a few steps, and makes no write that changes nothing.
func TestEveryStateBecomesIdle(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const maxSteps = 12 // a turn has nine

	states := 0
	for _, record := range everyLoneRecord() {
		for facts, v := range record.views() {
			states++
			if steps := stepsIfUnsettled(&loneMember{View: v}, maxSteps); steps != nil {
				t.Fatalf("%+v with the facts %b: took the steps %q, want at most %d that each change something",
					record, facts, steps, maxSteps)
			}
		}
	}
	t.Log(states, "states")
}

// A loneRecord is a state of the record, as far as it concerns the member m1.
type loneRecord struct {
	standalone bool
	kind       string
	status     tracking.Status
	wish       tracking.Wish
	turn       tracking.State // of m1; "" if it has no turn
}

// everyLoneRecord returns all combinations. Only a working run has turns.
func everyLoneRecord() (all []loneRecord) {
	statuses := []tracking.Status{
		tracking.None, tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed,
	}

	for _, standalone := range []bool{true, false} {
		for _, kind := range []string{tracking.KindUpgrade, tracking.KindRollback} {
			for _, status := range statuses {
				for _, wish := range []tracking.Wish{tracking.Go, tracking.Pause, tracking.Cancel} {
					all = append(all, loneRecord{standalone: standalone, kind: kind, status: status, wish: wish})
				}
			}
		}
	}

	for _, record := range slices.Clone(all) {
		for _, state := range everyTurnState {
			if record.status == tracking.Working && state != "" {
				record.turn = state
				all = append(all, record)
			}
		}
	}
	return all
}

// facts returns the edits that may apply to the view of m1, in any combination.
func (r loneRecord) facts() []func(*View) {
	facts := []func(*View){
		func(v *View) { v.Local.VerifiedSums = "" },
		func(v *View) { v.Local.NeedsCleanup = true },
		func(v *View) {
			v.Local.Drained = true
			v.Local.Nonce = "n1"
		},
		func(v *View) { v.Local.LeaseExpired = true },
		func(v *View) { v.Local.RollbackReason = "hung" },
		func(v *View) { v.Local.CannotRollBack = "hangs" },
		func(v *View) { v.Local.RestartError = "no such file" },
		func(v *View) {
			v.Local.Digest = "new"
			v.Local.Version = "2"
		},
	}

	if !r.standalone {
		facts = append(facts, func(v *View) { v.lead("m2") })
	}
	if r.turn != "" {
		facts = append(facts,
			func(v *View) { v.Run.Turns[0].OldBoot = "b0" },
			func(v *View) {
				v.Run.Turns[0].Asked = "n1"
				v.Run.Turns[0].Answer = "n1"
			},
		)
	}
	return facts
}

// views yields the view of m1 for each subset of r.facts, with that subset as a bit mask.
func (r loneRecord) views() iter.Seq2[int, View] {
	facts := r.facts()
	return func(yield func(int, View) bool) {
		for subset := range 1 << len(facts) {
			v := r.view()
			for i, apply := range facts {
				if subset&(1<<i) != 0 {
					apply(&v)
				}
			}

			if !yield(subset, v) {
				return
			}
		}
	}
}

// view returns the view of m1 if none of r.facts applies.
func (r loneRecord) view() View {
	v := three()
	v.Run.Kind = r.kind
	v.Run.Status = r.status
	v.Run.Wish = r.wish

	if r.standalone {
		v.Members = v.Members[:1]
		v.Plan.Members = v.Plan.Members[:1]
	}
	if r.turn != "" {
		v.turnOf1(r.turn, func(turn *tracking.Turn) {
			turn.Since = v.Now
			turn.NewBoot = "b1"
		})
	}
	return v
}

// stepsIfUnsettled returns the steps of member if it does not become idle within maxSteps, or makes a write that
// changes nothing.
func stepsIfUnsettled(member *loneMember, maxSteps int) (steps []string) {
	for range maxSteps {
		step := Next(member.View)
		if step.Do == ActNothing || member.leaves {
			return nil
		}

		before := member.View
		before.Run.Turns = slices.Clone(before.Run.Turns)
		member.perform(step)

		steps = append(steps, fmt.Sprint(step.Do, " ", member.Run.LastState))
		if step.Do == ActSwap && !before.Changes(member.Run) {
			return append(steps, "that changes nothing")
		}
	}
	return steps
}

// A member is not notified of its election. Followers must therefore poll whenever a leader has work to do, since the
// leader may be gone.
func TestFollowersPollLeadership(t *testing.T) {
	statuses := []tracking.Status{
		tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed,
	}

	statesWithWork := 0
	for _, status := range statuses {
		for _, wish := range []tracking.Wish{tracking.Go, tracking.Pause, tracking.Cancel} {
			for _, rollbackQueued := range []bool{false, true} {
				v := three()
				v.Run.Status = status
				v.Run.Wish = wish
				if rollbackQueued {
					v.Run.Back.Of = v.Run.ID
				}

				v.lead("m2")
				asFollower := Next(v)
				v.lead("m1")
				asLeader := Next(v)

				if asLeader.Do == ActNothing {
					continue
				}
				statesWithWork++
				if asFollower.Do == ActNothing && asFollower.Wait == 0 {
					t.Errorf("%s, wish %q, rollback queued %t: a follower does not poll, though a leader would do %q",
						status, wish, rollbackQueued, asLeader.Do)
				}
			}
		}
	}

	if statesWithWork < 6 {
		t.Errorf("a leader has work in %d states, want at least 6 for this test to mean anything", statesWithWork)
	}
}
