package decide

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// A View is everything a decision rests on, as one member sees it.
type View struct {
	Now     time.Time
	Self    string
	Boot    string // of this process
	Run     tracking.Run
	Plan    tracking.Plan
	Reports map[string]tracking.Report
	Members []cluster.Member // sorted by ID, as Membership has them
	Local   Local
	Rev     tracking.Revision // of run

	Fleet        bool // members come and go
	MinAvailable int  // of a fleet: so many others must serve while one restarts
	Rewound      bool // the run of a fleet lacks a swap that this member has seen

	Named string // the rollback target that a request names; "" if none

	AsPlanned bool               // PlannedMembers, where that is known already
	Codec     *tracking.RunCodec // that has decoded run; nil if none did

	outageCache *outage // of this step of the coordinator, once it was taken
}

// Local is what only this process knows. Limits are held against the durations in it,
// which its monotonic clock has measured: times in the record are for people to read,
// and may be by the clock of another member.
type Local struct {
	Program      string                   // digest of what runs
	Version      string                   // of what runs
	Previous     string                   // of what is kept beside it; "" if nothing is known to be
	Rebuilt      bool                     // that is another build of the version that runs
	Addr         string                   // of this member's API
	Zone         string                   // of this member
	Holds        string                   // sums of the release that was verified here and is held
	Lost         bool                     // it was not in the store when it was last looked for, or is not taken
	Lacks        *tracking.Lack           // what keeps it from being held
	Pulling      bool                     // it is on its way
	StaleBlobs   bool                     // the archive store may hold what the record does not name
	Forgot       bool                     // the way back that the record says is given up was given up here
	OldRuns      bool                     // an old process still runs here after a hand-over
	Trouble      string                   // why a restart of this run was given up here
	PutBack      string                   // why the program of this run was put back here
	ByHand       bool                     // what runs was put in place by hand while this run worked
	Unwell       string                   // why this server gets no new program yet: it is not ready
	Stuck        string                   // why the program that runs should be put back, and cannot be
	NeedsCleanup bool                     // something of a turn is left on this machine
	Drained      bool                     // clients have left, nobody new is let in
	Nonce        string                   // of the restart question that this process asked
	Stale        bool                     // the lease of that question is over
	Asked        time.Duration            // since that question
	Silences     int                      // questions in a row that nobody has answered in time
	Silent       time.Duration            // left before the next question, after one of those
	Unheard      string                   // nonce of the last of those
	Grace        time.Duration            // left before a restart without Drain
	Spent        map[string]time.Duration // of the budget of each turn, since its last rewrite
	Steady       map[string]time.Duration // for which the evidence of each rejoining member was good
	Questions    map[string]time.Duration // for which the restart question of each member has stood in the run
	Stands       map[string]time.Duration // for which the turn of each member has been in its state
	Waits        map[string]time.Duration // for which the run has waited: for the word of a member that is to say whether it is ready, by its ID; at a gate, under ""
	Back         map[string]time.Duration // for which each member in its turn has been back with another program than that of the turn
	Absent       map[string]time.Duration // for which each member with a slot or a turn has missed its heartbeats
	Led          time.Duration            // for which this member has coordinated the run, since its last pause
	Rejoin       *tracking.Rejoin         // own evidence, as just observed; nil outside rejoining
	SawEnd       bool                     // the journal says that the run on record has ended
	Irreversible bool                     // the running binary has called NoWayBack; a fleet goes by its shared limit instead
	OnTrial      bool                     // the program that runs is neither confirmed nor put back yet
	Soak         time.Duration            // left until that evidence is no longer Soaking
	Trial        *Trial                   // how it does, as just observed; nil unless it has lost its turn
	Busy         tracking.Busy            // as the report has to say it; set only for the loop
	Analysis     *tracking.Analysis       // the latest result of canary analysis; nil if there is none

	Restart LocalRestart // set only for the loop

	// In a cluster that is no fleet.
	Standing    tracking.Standing  // as the report has to say it
	Leading     *tracking.Analysis // the state of this member's trial as the leader; nil if it has none
	Diverged    bool               // this member has rejected a log entry that an upgraded member has applied
	Unconfirmed map[string]string  // why each of the Witnesses that was just asked has not confirmed its progress

	// In a fleet.
	Presence   tracking.Presence // as the report has to say it
	Waived     bool              // the run goes on with members that are not ready
	CanCatchUp bool              // this member has what it needs for that, and may try now
	CatchingUp bool              // it is late, and has not failed to catch up yet
	BelowFloor bool              // this machine has accepted a later release than the target, so that is a rollback
	Withheld   bool              // it serves no clients while it is late
	NoWayBack  bool              // the application has said so of the program that runs, and the fleet has yet to hear it
	Fallback   string            // the version that this machine would go back to by itself; "" if none
	Barred     string            // the previous version, if the journal says that it cannot read the data
	Fetch      bool              // it needs the archive of the rollback target
	Unshared   bool              // during staging: it has not yet seen the archive in the fleet's store

	Outcomes []tracking.Outcome // as the journal of a fleet's member has them

	// Of the leadership that this member has to hand over before its restart.
	Fixed     bool          // the backend says that it cannot be
	Handovers int           // tries so far, in this process
	Refused   string        // why the last one came to nothing
	Retry     time.Duration // until the next
}

// What a member can do besides swapping the run.
type action string

const (
	ActNothing  action = ""
	ActSwap     action = "swap"      // step.run is the next value of the run
	ActReport   action = "report"    // write our report
	ActHold     action = "hold"      // get and verify the release
	ActCheck    action = "check"     // prerequisites and probe, into our report
	ActFreeze   action = "freeze"    // write the plan of the run that was started
	ActPrepare  action = "prepare"   // journal, then Replacer.Prepare
	ActAsk      action = "ask"       // make clients leave, then ask for the restart
	ActUndrain  action = "let-in"    // undo Drain: the restart was refused for now
	ActHandOver action = "hand-over" // of leadership to step.to
	ActLeave    action = "leave"     // Stop, Commit, Restart
	ActCleanUp  action = "tidy"      // undo Drain, Discard, close the journal
	ActSweep    action = "sweep"     // delete from the store what the record does not name
	ActForget   action = "forget"    // remove the program from before, and tell the host
	ActAccept   action = "accept"    // end a trial without a turn: the program has passed
	ActEndTrial action = "end-trial" // end it without accepting the program
	ActCatchUp  action = "catch-up"  // install the target of the fleet, without a run
	ActShut     action = "shut"      // note that the previous program cannot read the shared data
	ActReopen   action = "reopen"    // undo that, after the schema was declared unchanged

	// The steps of a rolling restart, besides ActHandOver.
	ActRestartSwap    action = "restart-swap"    // write Step.Run
	ActRestartAsk     action = "restart-ask"     // drain, then request the permission
	ActRestartUndrain action = "restart-undrain" // undo that
	ActRestart        action = "restart"         // Stop, then the restart method
)

// A Step is what decide wants done next.
type Step struct {
	Do   action
	Run  tracking.Run  // for ActSwap
	To   string        // for ActHandOver
	Wait time.Duration // look again after that, even if nothing changed; 0: no need. ActUndrain: ask again after that
}

func writeRun(r tracking.Run) Step { return Step{Do: ActSwap, Run: r} }

// Next is the state machine. It reads no clock and does no I/O: the same view
// gives the same step. The member's own part comes first, so that nothing that
// is already permitted waits for a new permission.
func Next(v View) Step {
	if v.mustUndrain() {
		return Step{Do: ActRestartUndrain}
	}
	if !v.Run.Restart.InProgress() {
		return v.nextInRun()
	}
	s := v.nextInRestart()
	if wait := s.Wait; s.Do == ActNothing && v.Local.Restart.Nonce == "" { // drained clients wait for no other work
		if s = v.nextInRun(); s.Do == ActNothing {
			s.Wait = Soonest(s.Wait, wait)
		}
	}
	return s
}

// nextInRun is Next without the steps of a rolling restart.
func (v View) nextInRun() Step {
	next := v.nextByRole
	if v.Fleet {
		next = func() Step { return v.nextInFleet(v.nextByRole) }
	}
	t := v.Local.Trial
	if t == nil {
		return next()
	}
	s := t.Verdict()
	if s.Do == ActNothing {
		s = next()
	}
	if s.Do == ActNothing {
		s.Wait = Soonest(s.Wait, v.healthPollInterval())
	}
	return s
}

// nextByRole is nextInRun, but for the end of a trial without a turn.
func (v View) nextByRole() Step {
	_, member := v.MemberOf(v.Self)
	if member && v.restored() {
		return v.endRestored()
	}
	unreported := v.Local.Irreversible && UnderWay(v.Run) && v.Reports[v.Self].NoWayBack != v.Boot
	unreported = unreported || v.Reports[v.Self].Busy != v.Local.Busy || v.standingUnreported() || v.LostBinary() != nil
	if member && (v.Reports[v.Self].OnTrial != v.TrialBoot() || unreported || v.analysisUnreported()) {
		return Step{Do: ActReport} // also once the run was removed: a commit goes by it
	}
	if v.Run.Status == tracking.None {
		switch {
		case member && v.Run.GoesBack():
			return v.startQueuedRollback() // who coordinated did not know that
		case v.Local.NeedsCleanup:
			return Step{Do: ActCleanUp}
		case v.Local.StaleBlobs:
			return Step{Do: ActSweep}
		case v.mustFinalize():
			return Step{Do: ActForget}
		}
		return v.updateAnalysis()
	}
	if !member {
		// Not a member yet, or no more: it has no say and no part.
		if v.Local.NeedsCleanup {
			return Step{Do: ActCleanUp}
		}
		return Step{Wait: v.pollInterval()}
	}
	s := v.memberStep()
	if s.Do == ActNothing && (s.Wait == 0 || v.Leads()) {
		c := v.Coordinate()
		c.Wait = Soonest(s.Wait, c.Wait)
		s = c
	}
	if s.Do == ActNothing {
		s.Wait = Soonest(s.Wait, v.pollInterval())
	}
	return s
}

// pollInterval is how often to look at what no change of the record announces: who leads
// and who is well. It is slower in large clusters, where that costs more.
func (v View) pollInterval() time.Duration {
	r := v.Run
	goesOn := r.Status == tracking.Staging || r.Status == tracking.Working ||
		r.Status == tracking.Failed && (r.GoesBack() || r.Wish == tracking.Cancel) // the leader begins the rollback, or removes the run
	goesOn = goesOn || r.Status == tracking.Staged && v.Local.Standing.Stalled // its store reports no change
	if !goesOn || v.Alone() && v.Leads() && !v.Fleet {
		return 0
	}
	for _, t := range v.Run.Turns {
		if t.To == v.Self && t.State == tracking.Prepared {
			return 20 * time.Millisecond // leadership is coming here
		}
	}
	if v.Fleet { // it answers from memory
		return 500 * time.Millisecond
	}
	return max(500*time.Millisecond, time.Duration(len(v.Members))*50*time.Millisecond)
}

// healthPollInterval is how often a member that is well looks whether it still is.
func (v View) healthPollInterval() time.Duration {
	if len(v.Members) > LargeCluster {
		return time.Second
	}
	return time.Second / 2
}

func Soonest(a, b time.Duration) time.Duration {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// Leads reports whether the local member is the one that coordinates.
func (v View) Leads() bool { return v.isLeader(v.Self) }

// Alone reports whether this is a cluster of one.
func (v View) Alone() bool { return len(v.Members) == 1 }

func (v View) MemberOf(id string) (cluster.Member, bool) {
	i, found := slices.BinarySearchFunc(v.Members, id, func(m cluster.Member, id string) int { return strings.Compare(string(m.ID), id) })
	if !found {
		return cluster.Member{}, false
	}
	return v.Members[i], true
}

func (v View) Addr(member string) string {
	m, _ := v.MemberOf(member)
	return m.Addr
}

// Changes reports whether r says anything that the run of v does not. Texts, times
// and lines of the transcript are nothing: who wrote them for their own sake would
// do so again at the next look, and never stop.
func (v View) Changes(r tracking.Run) bool {
	return !reflect.DeepEqual(essentials(v.Run), essentials(r))
}

// essentials is r without what decides nothing.
func essentials(r tracking.Run) tracking.Run {
	r.Format, r.Rev, r.Lines, r.Log, r.LastMember, r.LastAddr, r.LastState = 0, 0, 0, nil, "", "", ""
	turns := r.Turns
	r.Turns, r.Fleet.Trail = nil, nil
	for _, t := range turns {
		t.Since, t.Text, t.Addr = time.Time{}, "", ""
		r.Turns = append(r.Turns, t)
	}
	return r
}

// Draft returns a copy of the run that a step may change.
func (v View) Draft() tracking.Run {
	r := v.Run
	r.Turns = slices.Clone(r.Turns)
	r.Log = slices.Clone(r.Log)
	r.Waiting = nil
	return r
}

// TurnStep returns the swap that moves the turn of member to state, with a line
// of transcript.
func (v View) TurnStep(member string, state tracking.State, text string, edit func(*tracking.Turn)) Step {
	r := v.Draft()
	t := r.Turn(member)
	t.State, t.Since, t.Text, t.Reason, t.Waiting = state, v.Now, text, "", nil
	if edit != nil {
		edit(t)
	}
	r.LastMember, r.LastAddr, r.LastState = member, t.Addr, text
	r.Add(v.Now, member, "member."+string(state), text)
	return writeRun(r)
}

// dropTurn returns the swap that ends the turn of member with a line.
func (v View) dropTurn(member, typ, text string) Step {
	r := v.Draft()
	r.Turns = slices.DeleteFunc(r.Turns, func(t tracking.Turn) bool { return t.Member == member })
	r.LastState = text
	r.Add(v.Now, member, typ, text)
	return writeRun(r)
}

// FailTurn gives up the turn of the local member.
func (v View) FailTurn(t tracking.Turn, reason, text string) Step {
	return v.TurnStep(t.Member, tracking.TurnFailed, text, func(n *tracking.Turn) { n.Reason = reason })
}

// FailRun ends the run.
func (v View) FailRun(r tracking.Run, member, reason, text string) Step {
	next, trials := v.remedyFor(member, reason), v.stillOnTrial()
	if r.Wish == tracking.Cancel && reason != reasons.Cancelled { // its archive is removed at once
		text, next = "cancelled"+By(r.CancelledBy)+"; "+text, ""
	}
	others := v.noteOtherFailures(&r, member) + v.undoFailedLeader(&r)
	r.Status, r.Phase, r.Reason, r.FailedMember, r.Ended = tracking.Failed, "", reason, member, v.Now
	r.Turns, r.Waiting, r.Wave.Next = nil, nil, nil
	r.FinalState = fmt.Sprintf("%s%s%s. Now: %s.", text, others, trials, v.describeVersions())
	if r.Wish != tracking.Cancel && reason != reasons.Cancelled {
		r.FinalState = "failed: " + r.FinalState
	}
	if next != "" {
		r.FinalState += " Next: " + next + "."
	}
	r.LastState = text
	r.Add(v.Now, member, "run.failed", r.FinalState)
	return writeRun(r)
}

func (v View) describeVersion(id string) string {
	r := v.Reports[id]
	switch {
	case id == v.Self:
		return v.Local.Version
	case r.Version == "":
		return "?"
	case v.reportPredatesRollback(id):
		return cmp.Or(v.Run.Turn(id).From, r.Previous, "?") // more than one may be kept
	case !v.Healthy(id):
		return r.Version + " (last known; it does not answer)"
	case r.HoldsFor != v.Run.ID && v.LastWord(id) == nil && v.checkResult(id) == nil && !v.FetchesByWave():
		return r.Version + " (last known)"
	}
	return r.Version
}

// reportPredatesRollback reports whether member has put its program back by the word of its
// turn, and its report is still that of the program which is gone.
func (v View) reportPredatesRollback(member string) bool {
	t := v.Run.Turn(member)
	return t != nil && t.State == tracking.TurnFailed && t.Reason == reasons.PutBack &&
		v.Reports[member].Program == t.Digest
}

// LastWord returns how member ended its turn in this run, nil if it did not.
func (v View) LastWord(member string) *tracking.LastWord {
	w := v.Reports[member].Last
	if w == nil || w.Run != v.Run.ID {
		return nil
	}
	return w
}

// checkResult returns what member found before anybody was touched.
func (v View) checkResult(member string) *tracking.Checked {
	c := v.Reports[member].Checked
	if c == nil || c.Run != v.Run.ID {
		return nil
	}
	return c
}
