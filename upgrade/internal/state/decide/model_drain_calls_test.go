package decide

import (
	"errors"
	"reflect"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file calls the real functions for the search of drains, in the order in which packages upgrade and rolling do.

// A callKind is an occasion on which a member calls them. Its value is the phrase for traces.
type callKind string

const (
	callNext           callKind = "steps"
	callRestartTimeout callKind = "steps after a limit of the drain or restart"
	callRunTimeout     callKind = "steps after a limit of the run"
	callAskRestart     callKind = "records that it is drained"
	callHalt           callKind = "halts the fleet"
	callDrain          callKind = "handles a drain"
	callWithdraw       callKind = "handles a withdrawal"
	callCancel         callKind = "handles cancel"
	callRestart        callKind = "handles restart"
	callUpgrade        callKind = "handles upgrade"
	callRollback       callKind = "handles rollback"
)

// A drainCall is one such occasion.
type drainCall struct {
	kind    callKind
	member  int // makes the call
	subject int // the member whose caller has sent a drain or a withdrawal
}

// A drainOutcome is the result of a call.
type drainOutcome struct {
	do        action       // the step, for calls of Next
	successor int          // for ActTransferLeadership
	installs  modelVersion // the binary into which the member has decided to restart, if any

	record   *drainRecord // the value to write, or nil
	editsRun bool         // the write changes the run outside Run.Restart

	yes     bool         // the subject may be stopped
	begins  bool         // the write begins a run, a drain or a rolling restart
	refusal *api.Refusal // why the request was refused, or nil
}

// A callKey holds everything that the outcome of a call depends on.
type callKey struct {
	cluster drainCluster
	call    drainCall
}

// outcome returns the result of call in c. It is cached, since many worlds differ only in their callers and budgets.
func (s *drainSearch) outcome(c *drainCluster, call drainCall) *drainOutcome {
	key := callKey{cluster: *c, call: call}
	if o := s.outcomes[key]; o != nil {
		return o
	}

	v := s.view(c, call.member)
	if s.mislead != nil {
		v.Run = essentialRun(v.Run) // a copy, which mislead may change
		s.mislead(&v)
	}

	o := &drainOutcome{}
	next, err := s.perform(v, c.members[call.member], call, o)
	if err != nil && !errors.As(err, &o.refusal) {
		panic(err)
	}

	if next != nil {
		rest := *next
		rest.Restart = c.record.run.Restart
		rest.Leaving = c.record.run.Leaving
		o.editsRun = !reflect.DeepEqual(rest, c.record.run)
		o.record = s.records.store(*next)
	}

	s.outcomes[key] = o
	return o
}

// perform makes call as the member m, whose view is v. It returns the run to write and the error for the requester,
// either of which may be nil, and adds all other results to o.
func (s *drainSearch) perform(v View, m drainMember, call drainCall, o *drainOutcome) (*runstate.Run, error) {
	switch call.kind {
	case callRestartTimeout:
		expireRestartLimits(&v)
	case callRunTimeout:
		expireRunLimits(&v)
	case callAskRestart:
		return askRestartIn(v, m), nil
	case callHalt:
		r := v.Draft()
		v.Halt(&r)
		return &r, nil
	case callDrain:
		return s.requestDrain(v, memberName(call.subject), o)
	case callWithdraw:
		return requestWithdrawal(v, memberName(call.subject)), nil
	case callCancel:
		return requestCancel(v), nil
	case callRestart:
		return s.requestRestart(v, o)
	case callUpgrade, callRollback:
		return s.requestRun(v, call.kind == callRollback, o)
	}
	return takeStep(v, o), nil
}

// takeStep calls Next, and returns the run that the step writes, or nil.
func takeStep(v View, o *drainOutcome) *runstate.Run {
	step := Next(v)
	o.do = step.Do

	switch step.Do {
	case ActSwap, ActRestartSwap:
		return &step.Run
	case ActPrepare:
		prepared := v.TurnStep(v.Self, tracking.Prepared, "", nil)
		return &prepared.Run
	case ActRequestRestart:
		r := v.Draft()
		r.Turn(v.Self).Asked = v.Boot
		r.Turn(v.Self).Answer = ""
		return &r
	case ActTransferLeadership:
		o.successor = memberIndex(step.To)
	case ActRestart:
		o.installs = parseModelVersion(v.Local.Version)
	case ActInstallAndRestart:
		o.installs = parseModelVersion(v.Run.Archive.Version)
	case ActCatchUp:
		if v.PermitCatchUp() == nil {
			o.installs = parseModelVersion(v.Run.Fleet.Target.Version)
		}
	case ActNothing, ActRestartAsk, ActRestartUndrain, ActUndrain, ActCleanUp:
	default:
		panic("the search of drains does not model the action " + step.Do)
	}
	return nil
}

// askRestartIn completes the ActRestartAsk that m has decided on. The record may have changed since.
func askRestartIn(v View, m drainMember) *runstate.Run {
	if m.drainedFor != noRestart {
		return v.AskRestart(m.asksIn.id(), "", 0, nil)
	}
	return v.AskRestart(m.asksIn.id(), v.Boot, 0, nil)
}

// requestDrain follows rolling.Restarter.Drain. The caller has seen the last restart, and so is refused the least.
func (s *drainSearch) requestDrain(v View, member string, o *drainOutcome) (*runstate.Run, error) {
	if v.Drains(member) {
		next, err := v.ReserveDrain(member)
		o.yes = err == nil
		return next, err
	}

	want := tracking.Restart{ID: recordedRestart.id(), Rules: s.rules(), Named: []string{member}, Drain: true}
	next, err := v.BeginDrain(want, recordedRestart.id())
	o.begins = err == nil
	return next, err
}

// requestWithdrawal follows rolling.Restarter.withdrawDrain.
func requestWithdrawal(v View, member string) *runstate.Run {
	if !v.Drains(member) || v.Holder() != "" {
		return nil
	}

	step := v.WithdrawDrain("its caller has stopped waiting")
	return &step.Run
}

// requestCancel follows Orchestrator.Unstage, for a drain, a rolling restart or a run in progress.
func requestCancel(v View) *runstate.Run {
	working := v.Run.Status == tracking.Working
	if situation.CancelsRestart(v.Run.Restart, working, v.Waiting()) {
		step := v.CancelRestart("")
		return &step.Run
	}
	if !working {
		return nil
	}

	r := v.Run
	r.Wish = tracking.Cancel
	return &r
}

// requestRestart follows rolling.Restarter.Begin, for a restart of the last member.
func (s *drainSearch) requestRestart(v View, o *drainOutcome) (*runstate.Run, error) {
	want := tracking.Restart{ID: recordedRestart.id(), Rules: s.rules(), Named: []string{memberName(s.members - 1)}}
	next, err := v.BeginRestart(want)
	o.begins = err == nil
	return next, err
}

// requestRun follows Orchestrator.launch, for an upgrade or a rollback.
func (s *drainSearch) requestRun(v View, rollback bool, o *drainOutcome) (*runstate.Run, error) {
	if v.Run.Status == tracking.Working || v.Run.Wish == tracking.Cancel {
		return nil, nil
	}
	if rollback && v.Run.Restart.InProgress() && v.Holder() == "" {
		return v.MakeWayForRollback(""), nil
	}
	if err := v.Restarting(); err != nil && !rollback {
		return nil, err
	}

	request := Launch{Rollback: rollback, StartOptions: api.StartOptions{AllowOutage: s.allowOutage}}
	v, request, blocked := v.LeaveOutHolder(request)
	if blocked != nil {
		return v.MakeWayForRollback(""), blocked
	}
	if err := v.Startable(request); err != nil {
		return nil, err
	}

	r := runstate.Run{
		ID: "R", Status: tracking.Working, Started: v.Now, From: currentVersion.String(), Rules: s.rules(),
		Ran: v.Run.Ran, Fleet: v.Run.Fleet, Forgotten: request.Forget,
	}
	v.CarryReservation(&r)
	if rollback {
		r.Kind = tracking.KindRollback
		r.Archive = runstate.Archive{Version: previousVersion.String()}
	} else {
		r.Archive = runstate.Archive{Version: nextVersion.String(), Sums: "sums"}
		r.Overrides = []string{api.CheckCanary} // the model has no trials
	}

	o.begins = true
	return &r, nil
}
