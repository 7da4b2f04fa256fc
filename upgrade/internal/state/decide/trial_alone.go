package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// The end of a run confirms nobody. A program on trial that has lost its turn finishes the
// trial by itself: it is accepted once it was healthy for MinHealthy, or its guard puts the
// previous one back. That is a restart which no coordinator has permitted. So until then the
// member withholds its check for any new run, and every coordinator, of whatever version,
// grants no turn before it has the checks of all members.

// A Trial is how the program of the local member does on a trial without a turn.
type Trial struct {
	Passed    bool      // it was healthy for MinHealthy without a break
	Stays     bool      // its time is up, and the previous program cannot be put back
	PutBackAt time.Time // unless it is healthy by then; zero if that is not known

	// Checked is what this process has found for the run on record, and has not reported; nil
	// if nothing.
	Checked *tracking.Checked
}

// LostTurn reports whether nobody is going to accept the program of the local member: it
// has no turn in a run that works, or was removed from the cluster.
func (v View) LostTurn() bool {
	_, member := v.MemberOf(v.Self)
	t := v.Run.Turn(v.Self)
	return v.Run.Status != tracking.Working || t == nil || t.State == tracking.TurnFailed && v.InWaves() || !member && len(v.Members) > 0
}

// Verdict is the step that ends the trial, if it is over; nothing otherwise.
func (t Trial) Verdict() Step {
	switch {
	case t.Passed:
		return Step{Do: ActAccept}
	case t.Stays:
		return Step{Do: ActEndTrial}
	}
	return Step{}
}

// TrialBoot is what the report of the local member has to say in OnTrial.
func (v View) TrialBoot() string {
	if v.Local.OnTrial {
		return v.Boot
	}
	return ""
}

// Withholds reports whether a member on trial keeps it to itself that it has passed its check
// for run: that would let the coordinator grant a turn.
func (v View) Withholds(run string) bool {
	return run == v.Run.ID && v.Run.Status == tracking.Working && v.Run.Wish != tracking.Cancel && v.Run.Turn(v.Self) == nil
}

// withholdCheck is what the local member does in place of its check, while it is on trial.
func (v View) withholdCheck(t Trial) Step {
	if v.Run.Wish == tracking.Cancel {
		return Step{}
	}
	// A rollback ends the trial, once it is known to take this program away.
	if c := t.Checked; v.Run.Kind == tracking.KindRollback {
		switch {
		case c == nil:
			return Step{Do: ActCheck}
		case c.Text != "": // the run fails, and the trial goes on
			return Step{Do: ActReport}
		case c.Target != v.Local.Program:
			return Step{Do: ActEndTrial}
		}
	}
	// A coordinator of an earlier version would wait in silence. Another reason is not
	// replaced: whoever wrote it would write it again.
	if v.Run.Waiting != nil || v.Fleet { // a fleet goes on without this member
		return Step{}
	}
	w := trialWait(v.Self, v.Local.Version)
	if !t.PutBackAt.IsZero() {
		w.Until, w.Owner = t.PutBackAt, rollbackDeadlineText("")
	}
	return v.recordWait(w)
}

func trialWait(member, version string) *tracking.Waiting {
	return &tracking.Waiting{
		Reason: reasons.OnTrial, Member: member,
		Message: fmt.Sprintf("%s is still on trial with %s from an earlier run, and may restart automatically; no member is upgraded until the trial ends",
			member, version),
		Do: "nothing; the run continues when that binary passes its trial or is rolled back",
	}
}

// waitsForTrialOf reports whether the run says that it waits for the trial of member.
func (v View) waitsForTrialOf(member string) bool {
	w := v.Run.Waiting
	return w != nil && w.Reason == reasons.OnTrial && w.Member == member
}

// OnTrial reports whether the program of member is on trial, by its own word.
func (v View) OnTrial(member string) bool {
	if member == v.Self {
		return v.Local.OnTrial
	}
	r := v.Reports[member]
	return r.OnTrial != "" && r.OnTrial == r.Boot
}

// stillOnTrial names who is on trial when the run ends, as sentences that each begin with
// ". "; "" if nobody is. Of a member that has not come back from its restart nobody knows.
func (v View) stillOnTrial() (text string) {
	members := 0
	say := func(member, is string) {
		if members++; members <= maxTrialsNamed {
			text += fmt.Sprintf(". At the end of the run %s %s on trial, which ends automatically", member, is)
		}
	}
	for _, m := range v.Members {
		if id := string(m.ID); v.OnTrial(id) && v.Run.Turn(id) == nil {
			say(id, "is still")
		}
	}
	for _, t := range v.Run.Turns {
		_, member := v.MemberOf(t.Member)
		switch {
		case t.State == tracking.TurnFailed, v.Fleet && !member:
		case v.OnTrial(t.Member), !member && t.State == tracking.Rejoining:
			say(t.Member, "is still")
		case t.State == tracking.Restarting, t.State == tracking.Rejoining && v.Reports[t.Member].Boot != t.NewBoot:
			say(t.Member, "may be")
		}
	}
	if members > maxTrialsNamed {
		text += fmt.Sprintf(". The same may apply to %d more", members-maxTrialsNamed)
	}
	return text
}

const maxTrialsNamed = 3
