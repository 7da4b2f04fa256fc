package decide

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// Each variant hides a fact from the real functions, and the search of drains must notice the result.
func TestModelDrainNotices(t *testing.T) {
	if !searched(t, middle) {
		return
	}

	voters := drainConfig{members: 3, callers: 2, requests: anyRequest, maxLaunches: 1}
	votersWithFault := drainConfig{members: 3, callers: 1, maxFaults: 1}
	fleet := drainConfig{members: 3, minAvailable: 2, callers: 2}
	fleetRollback := drainConfig{members: 3, minAvailable: 1, callers: 1, requests: onlyRollback, maxLaunches: 1}

	fleetRollbackWithFault := fleetRollback
	fleetRollbackWithFault.maxFaults = 1

	for _, c := range []struct {
		want    string
		config  drainConfig
		mislead func(*View)
	}{
		{want: "D1: a caller is told yes while its member is not drained", config: voters, mislead: skipLeaving},
		{want: "D1: a caller is told yes without the reservation", config: voters, mislead: inventReservation},
		{want: "D1: a caller is told yes while the others cannot", config: votersWithFault, mislead: hideCrashes},
		{want: "D2: a member is permitted to stop", config: voters, mislead: hideReservedDrain},
		{want: "D3: a reservation ends without", config: voters, mislead: hideReservation},
		{want: "D3: the holder is accepted before", config: voters, mislead: confirmAtOnce},
		{want: "D4: a drained member may stop", config: voters, mislead: takeDrainForRestart},
		{want: "D5: a drain begins or succeeds during a run", config: voters, mislead: hideRun},
		{want: "D5: a run, a restart or a drain begins beside", config: voters, mislead: hideReservedDrain},
		{want: "D6: the holder has a turn", config: fleetRollback, mislead: hideHolderInRun},
		{want: "D6: a gate of a rollback counts", config: fleetRollbackWithFault, mislead: needNoServers},
		{want: "D7: a drain begins before", config: voters, mislead: hideWaitingRollback},
		{want: "D7: a rollback is refused without naming", config: voters, mislead: reserveAnother},
		{want: "D8: a drain does not fail", config: fleet, mislead: forgetEvictedHolder},
		{want: "D9: a drain changes another field", config: voters, mislead: func(v *View) { v.Run.Ran = nil }},
		{want: "D10: leadership is transferred", config: votersWithFault, mislead: hideCrashes},
		{want: "DL1: the members cannot reach an end", config: fleet, mislead: forgetDrainedAfterEnd},
		{want: "DL2: a drained member keeps leading", config: fleet, mislead: refuseTransfers},
	} {
		config := c.config
		config.mislead = c.mislead
		config.only, _, _ = strings.Cut(c.want, ":")

		if _, broken := config.explore(); !strings.HasPrefix(broken, c.want) {
			t.Errorf("the search found %q, want %q", broken, c.want)
		}
	}
}

// A reservation ends with any healthy new process, since a member cannot tell a reboot from a crash. A caller that
// stops its member only after such a crash is therefore unprotected, and the other searches exempt it from D2.
func TestModelDrainCrashBeforeStop(t *testing.T) {
	config := drainConfig{members: 2, allowOutage: true, callers: 2, maxFaults: 1, yesOutlastsCrash: true, only: "D2"}

	_, broken := config.explore()
	if !strings.HasPrefix(broken, "D2:") || !strings.Contains(broken, "crashes") {
		t.Errorf("the search found %q, want a second permission after a crash; if that is fixed, remove the exemption",
			broken)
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
