package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A misleading is a variant that hides a fact from the real functions.
type misleading struct {
	name    string
	mislead func(*View)
	config  modelConfig
	breaks  string // the invariant or liveness property, or the beginning of its message
}

// expectViolations expects a prompt search to notice the result of each variant.
func expectViolations(t *testing.T, variants []misleading) {
	if !searched(t, middle) {
		return
	}

	for _, variant := range variants {
		c := variant.config
		c.prompt = true
		c.mislead = variant.mislead
		c.expect(t, variant.name, variant.breaks)
	}
}

func TestModelRestartNotices(t *testing.T) {
	voters := modelConfig{members: 3, begins: finishedUpgrade, budget: budgets{restart: 1}}
	withCrash := voters
	withCrash.budget.crash = 1
	withBadSetting := voters
	withBadSetting.badSetting = true

	expectViolations(t, []misleading{
		{"no transfers", refuseTransfers, voters, "3"},
		{"hidden crashes", hideCrashes, withCrash, "2"},
		{"leader last in the list only", hideLeader, voters, "6"},
		{"writes like a run", writeLikeRun, voters, "32"},
		{"confirmed at once", confirmAtOnce, withBadSetting, "33: a bad setting"},
		{"skips a member", dropLastPending, voters, "33: the restart has finished"},
		{"cancels a permission", forgetPermission, voters, "34"},
		{"endless standby", func(v *View) { v.Local.Restart.Standby = true }, voters, "L5"},
	})
}

func TestModelDrainNotices(t *testing.T) {
	after := func(c modelConfig) modelConfig {
		c.begins = finishedUpgrade
		return c
	}
	voters := after(modelConfig{members: 3, callers: 2, budget: budgets{back: 1}})
	withCrash := after(modelConfig{members: 3, callers: 1, budget: budgets{crash: 1}})
	withUpgrade := modelConfig{members: 3, callers: 1, begins: staged}
	fleet := after(modelConfig{members: 3, minAvailable: 2, callers: 2})
	fleetRollback := after(modelConfig{members: 3, minAvailable: 1, callers: 1, budget: budgets{back: 1}})
	fleetRollbackWithCrash := fleetRollback
	fleetRollbackWithCrash.budget.crash = 1
	fleetRollbackWithCrash.patient = true
	badPatch := after(modelConfig{members: 3, callers: 1, badPatch: true})
	busy := after(modelConfig{members: 3, callers: 2, busy: true})
	five := after(modelConfig{members: 5, outdated: 3, callers: 1, patient: true, budget: budgets{back: 1}})
	fiveWithCancel := five
	fiveWithCancel.budget.cancel = 1

	expectViolations(t, []misleading{
		{"no version history", func(v *View) { v.Run.Ran = nil }, voters, "32"},
		{"never leaves service", skipLeaving, voters, "35: a caller is told yes while its member is not drained"},
		{"invented reservation", inventReservation, voters, "35: a caller is told yes without the reservation"},
		{"hidden crashes", hideCrashes, withCrash, "35: a caller is told yes while the others cannot"},
		{"hidden reservation", hideReservation, voters, "36: a reservation ends without"},
		{"confirmed at once", confirmAtOnce, voters, "36: a member is accepted before"},
		{"crash as a reboot", takeCrashForReboot, withCrash, "36: a reservation ends before its caller"},
		{"hidden failures", hideFailures, badPatch, "36: a member is accepted that only fails"},
		{"hidden drain", hideReservedDrain, fleet, "37"},
		{"drain as a restart", takeDrainForRestart, voters, "38"},
		{"hidden run", hideRun, voters, "39: a restart or drain begins or succeeds during a run"},
		{"hidden drain", hideReservedDrain, voters, "39: a restart or drain begins beside another"},
		{"hidden drain", hideReservedDrain, withUpgrade, "39: a run begins beside"},
		{"holder hidden from the run", hideHolderInRun, fleetRollback, "40: the holder has a turn"},
		{"nobody has to serve", needNoServers, fleetRollbackWithCrash, "40: a gate of a rollback counts"},
		{"hidden rollback", hideWaitingRollback, voters, "41: a drain begins before"},
		{"another holder", reserveAnother, voters, "41: a rollback is refused without naming"},
		{"evicted holder is forgotten", forgetEvictedHolder, fleet, "42"},
		{"hidden crashes", hideCrashes, withCrash, "43"},
		{"hidden failure", hideFailedRelease, withUpgrade, "44"},
		{"hidden hold", hideWaitOfTurn, badPatch, "45"},
		{"hidden work", hideWaitOfTurn, busy, "46"},
		{"hidden rollback", hideWaitingRollback, five, "47: a member is accepted before"},
		{"hidden cancellation", hideCancelledDrain, fiveWithCancel, "47: a member repeats"},
		{"stays drained", forgetDrainedAfterEnd, fleet, "L6"},
		{"no transfers", refuseTransfers, fleet, "L7"},
	})
}

// hideLeader makes the leader, as it grants a turn, take itself for a member that only confirms its file.
func hideLeader(v *View) { v.Local.Restart.UpToDate = true }

// writeLikeRun lets a restart draft the run and add to its transcript, as the steps of a run do.
func writeLikeRun(v *View) {
	if v.Run.Restart.InProgress() {
		v.Run = v.Draft()
		v.Run.Add(v.Now, v.Self, "member.note", "restarts")
	}
}

func dropLastPending(v *View) {
	if r := v.Run.Restart; r.InProgress() && len(r.Pending) == 1 {
		r.Pending = nil
	}
}

// forgetPermission makes the other members take a restart whose member is stopping for one that was cancelled between
// two turns.
func forgetPermission(v *View) {
	if r := v.Run.Restart; r.InProgress() && Permitted(r.Turn) && r.Turn.Member != v.Self {
		r.Turn = nil
		r.Wish = tracking.Cancel
	}
}

// drainTurn returns the turn of the drain in progress in v, or nil.
func drainTurn(v *View) *tracking.Turn {
	if r := v.Run.Restart; r.InProgress() && r.Drain {
		return r.Turn
	}
	return nil
}

func skipLeaving(v *View) {
	if t := drainTurn(v); t != nil && t.State == tracking.Granted {
		t.State = tracking.Prepared
		t.OldBoot = v.Reports[t.Member].Boot
	}
}

func inventReservation(v *View) {
	if t := drainTurn(v); t != nil && t.State == tracking.Prepared {
		v.Run.Restart.Reserved = modelNow
	}
}

func hideCrashes(v *View) {
	for i := range v.Members {
		v.Members[i].Healthy = true
	}
}

func hideReservedDrain(v *View) {
	if v.Holder() != "" {
		v.Run.Restart = nil
	}
}

func hideReservation(v *View) {
	if v.Holder() != "" {
		v.Run.Restart.Reserved = time.Time{}
	}
}

func confirmAtOnce(v *View) { v.Local.Restart.Confirmed = true }

func takeDrainForRestart(v *View) {
	if t := drainTurn(v); t != nil && t.State == tracking.Prepared {
		v.Run.Restart.Drain = false
	}
}

func hideRun(v *View) { v.Run.Status = tracking.Finished }

// reserveAnother makes the last member appear to be the holder, except to the real one.
func reserveAnother(v *View) {
	if v.Holder() != "" && v.Holder() != v.Self {
		v.Run.Restart.Turn.Member = memberName(len(v.Members) - 1)
	}
}

func hideHolderInRun(v *View) {
	if v.Run.Status == tracking.Working {
		hideReservedDrain(v)
	}
}

func needNoServers(v *View) { v.MinAvailable = 0 }

func hideWaitingRollback(v *View) {
	if v.Run.Restart != nil {
		v.Run.Restart.RollbackWaits = false
	}
}

func forgetEvictedHolder(v *View) {
	if _, listed := v.MemberOf(v.Holder()); !listed {
		hideReservedDrain(v)
	}
}

func forgetDrainedAfterEnd(v *View) {
	if !v.Run.Restart.InProgress() {
		v.Local.Restart.DrainedFor = ""
	}
}

func refuseTransfers(v *View) { v.Local.TransferUnsupported = true }

func takeCrashForReboot(v *View) {
	if v.Holder() != "" {
		v.Local.Restart.Machine = "another boot"
	}
}

func hideFailures(v *View) {
	if local := &v.Local.Restart; local.Obstacle != nil {
		local.Obstacle = nil
		local.Confirmed = true
	}
}

// hideFailedRelease makes a drained leader take a release that has failed for its own, and a good one.
func hideFailedRelease(v *View) {
	if drainTurn(v) != nil && v.Run.Status == tracking.Failed {
		v.Local.Version = v.Run.Archive.Version
		v.Run.Status = tracking.Finished
	}
}

// hideWaitOfTurn hides from the other members what the member in a drain waits for.
func hideWaitOfTurn(v *View) {
	if t := drainTurn(v); t != nil && t.Member != v.Self {
		t.Waiting = nil
	}
}

func hideCancelledDrain(v *View) {
	if r := v.Run.Restart; r != nil && r.Wish == tracking.Cancel {
		r.Wish = tracking.Go
		r.Done = 1
	}
}
