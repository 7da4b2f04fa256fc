// Package situation decides what a status means: its state and severity, which members serve, what is wrong, and
// what to do next. The commands, the page, the notifications and the alert rules only present that.
//
// The package is pure, and its results are never stored. It decides by fields, and not by sentences.
// Its texts quote the server unescaped, so escape them for the place where they are shown.
package situation

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// These types are part of the status that a server sends.
type (
	Situation = api.Situation
	Finding   = api.Finding
	Step      = api.Step
	Serving   = api.Serving
	State     = api.State
	Severity  = api.Severity
)

// The states. Each has one exit code.
const (
	StateOK          State = "ok"
	StateStaged      State = "staged"
	StateWorking     State = "working"
	StateWaiting     State = "waiting"
	StatePaused      State = "paused"
	StateStalled     State = "stalled"
	StateDrift       State = "drift"
	StateAlarm       State = "alarm"
	StateCancelled   State = "cancelled"
	StateFailed      State = "failed"
	StateMemberDown  State = "needs-hands"
	StateUnavailable State = "unavailable"
)

// The severities of a finding, with the names that the alert rules use.
const (
	Critical Severity = "critical"
	Warning  Severity = "warning"
	Info     Severity = "info"
	OK       Severity = "ok"
)

// rank orders severities for sorting: Critical is highest, then Warning; Info and OK are equal.
func rank(s Severity) int {
	switch s {
	case Critical:
		return 2
	case Warning:
		return 1
	}
	return 0
}

// A moment is a status at the time at which it is judged.
type moment struct {
	api.Status
	now       time.Time
	startTime time.Duration // how long a restart may take before it is overdue
	troubles  []Trouble
}

// MinStartTime is how long a member may take to restart before it is overdue, unless others were slow too.
const MinStartTime = 15 * time.Second

// StopTime returns how much longer a client should wait before it reports the member that sent s as overdue, because
// that member may be unreachable while its Stop hook shuts the application down.
func StopTime(s *api.Status) time.Duration {
	for _, member := range s.Members {
		if member.ID != s.ObservedBy {
			continue
		}
		// A member that has responded during its Stop is expected to respond until Stop returns.
		respondsWhileStopping := value(member.Reason) == reasons.Stopping
		alreadyRestarted := member.NewBoot
		if respondsWhileStopping || alreadyRestarted {
			return 0
		}
	}
	return s.StopTimeout
}

// at evaluates s at the time now: it derives the expected restart time, and finds each member's problems.
func at(s *api.Status, now time.Time) *moment {
	// Allow a restart twice as long as the slowest one so far.
	startTime := MinStartTime
	for _, member := range s.Members {
		allowed := time.Duration(2 * member.Away * float64(time.Second))
		startTime = max(startTime, allowed)
	}

	m := &moment{Status: *s, now: now, startTime: startTime}
	m.findTroubles()
	return m
}

// Of interprets the status s for an operator: its overall state, what is wrong, and what to do next. now is on the
// clock of the server.
func Of(s *api.Status, now time.Time) Situation { return OfMember(s, now, "") }

// In returns the situation that a server has sent in s. It interprets a status that has none, such as one that was read
// from the journal.
func In(s *api.Status) Situation {
	if s.Situation != nil {
		return *s.Situation
	}
	return Of(s, s.ObservedAt)
}

// OfMember interprets the status s for an operator: its overall state, its findings with the worst first, and the
// suggested next steps. It ignores the problems of members other than id, unless id is empty.
func OfMember(s *api.Status, now time.Time, id string) Situation {
	m := at(s, now)
	if CutOff(s) {
		return m.whileCutOff()
	}

	// The next steps and an outage depend on the problems of all members, so they come before the filter below.
	result := Situation{
		Serving: CountServing(s),
		Left:    m.timeLeft(),
		Start:   m.startTime + StopTime(s),
		Next:    m.nextSteps(),
	}
	outage := m.unavailable(result.Serving)

	// The findings and the state depend only on the problems of the member id.
	if id != "" {
		m.troubles = slices.DeleteFunc(m.troubles, func(t Trouble) bool { return t.Member.ID != id })
	}

	// A standalone server that does not serve has its own finding.
	standalone := s.Fleet == nil && Single(s)
	if outage && !standalone {
		result.Findings = []Finding{m.outage(result.Serving)}
	}
	result.Findings = append(result.Findings, m.findings()...)
	if id == "" {
		result.Findings = append(result.Findings, m.missedMembers()...)
	}
	slices.SortStableFunc(result.Findings, func(a, b Finding) int { return rank(b.Severity) - rank(a.Severity) })

	worst := result.Findings[0] // there is always a finding about the run
	result.Severity = worst.Severity
	result.Headline = worst.Headline

	if outage {
		result.State = StateUnavailable
	} else {
		// The state also depends on the list of members, so that list is narrowed to the member id too.
		result.State = escalate(m.only(id).state(), worst)
	}
	return result
}

// only returns m with the member id as its only member. If id is empty or unknown, it returns m.
func (m *moment) only(id string) *moment {
	if id == "" {
		return m
	}
	i := slices.IndexFunc(m.Members, func(member api.StatusMember) bool { return member.ID == id })
	if i < 0 {
		return m
	}

	narrowed := *m
	narrowed.Members = m.Members[i : i+1]
	return &narrowed
}

// escalate returns the state to report beside the worst finding: never StateOK if that finding is critical.
func escalate(state State, worst Finding) State {
	if state != StateOK || worst.Severity != Critical {
		return state
	}
	return CriticalState(worst)
}

// CriticalState returns the state that a critical finding stands for, whatever the run is doing.
func CriticalState(worst Finding) State {
	if worst.Topic == TopicRelease || worst.Topic == Alarmed || worst.Topic == TopicCanary {
		return StateAlarm
	}
	return StateMemberDown
}

// state classifies the status for "status --exit-code". The first matching case wins.
func (m *moment) state() State {
	status := &m.Status
	paused := Working(status) && m.Paused != nil

	switch {
	case paused, Halted(status):
		return StatePaused
	case Restarts(status):
		return m.stateDuringRestart()
	case Working(status):
		return m.stateDuringRun()
	default:
		return m.stateBetweenRuns()
	}
}

// stateDuringRestart classifies a status with a rolling restart or a drain in progress.
func (m *moment) stateDuringRestart() State {
	restart := m.RollingRestart
	switch {
	case holderLost(restart):
		return StateMemberDown
	case restart.Waiting != nil && m.anyMemberWith(Unresponsive):
		return StateStalled
	case m.hasAlarm():
		// A series of drains may last for hours, and must not hide an alarm for that long.
		return StateAlarm
	case restart.Waiting == nil:
		return StateWorking
	default:
		return StateWaiting
	}
}

// stateDuringRun classifies a status whose run is in progress, and not paused.
func (m *moment) stateDuringRun() State {
	switch {
	case m.anyMemberWith(Overdue), len(m.awaitedDown()) > 0:
		return StateStalled
	case m.Waiting != nil:
		return StateWaiting
	default:
		return StateWorking
	}
}

// stateBetweenRuns classifies a status with neither a run nor a restart in progress. The first matching case wins.
func (m *moment) stateBetweenRuns() State {
	status := &m.Status
	settled := Idle(*status) || Finished(status)

	switch {
	case DownAfterRestart(status):
		return StateMemberDown
	case settled && m.anyMemberWith(Drifted, Duplicated):
		return StateDrift
	case Ended(status) && Result(status) != StateOK:
		return Result(status)
	case m.hasAlarm():
		return StateAlarm
	case Staged(status):
		return StateStaged
	case RestartFailed(status):
		return StateFailed
	case AwaitsVerdict(status):
		return StateWaiting
	default:
		return StateOK
	}
}

// hasAlarm reports whether there is an alarm for the whole cluster, or for one of the members that m describes.
func (m *moment) hasAlarm() bool {
	for _, alarm := range m.Alarms {
		if alarm.Member == "" {
			return true
		}
		if slices.ContainsFunc(m.Members, func(member api.StatusMember) bool { return member.ID == alarm.Member }) {
			return true
		}
	}
	return false
}

// Result returns how the run of s has ended.
func Result(s *api.Status) State {
	if s.Run != nil && value(s.Run.Result) == tracking.EndCancelled {
		return StateCancelled
	}

	if !Finished(s) {
		return stateOfFailure(s)
	}

	// A finished run is a success, unless it is a rollback that has left members on another version.
	incomplete := IsRollback(s.Run) && leftBehind(s)
	switch {
	case !incomplete:
		return StateOK
	case s.Fleet != nil: // leftBehind counts only the members that serve, so one that is down is not the cause
		return StateFailed
	}
	return stateOfFailure(s)
}

// stateOfFailure returns the state after a run that has not succeeded. A member that is down takes precedence.
func stateOfFailure(s *api.Status) State {
	if len(Down(s)) > 0 {
		return StateMemberDown
	}
	return StateFailed
}

// LongWait is how long a wait may last beside turns in flight before the run counts as held up.
const LongWait = 30 * time.Second

// HeldUp reports whether the run is blocked: it has a wait that is not routine, and either no member is upgrading or
// the wait has lasted for LongWait.
func HeldUp(s *api.Status) bool {
	wait := s.Waiting
	if wait == nil || ReasonOf(wait.Reason).Wait == Routine {
		return false
	}
	return len(InFlightIDs(s)) == 0 || s.ObservedAt.Sub(wait.Since) >= LongWait
}

// NeedsIntervention reports whether s waits for something that a person has to fix.
func NeedsIntervention(s *api.Status) bool {
	if !waitsForOperator(s) {
		return false
	}
	if Halted(s) || waitsFor(s, reasons.UnknownState) {
		return true
	}

	// A member that has just restarted can cause the other waits for a moment, so they have to last.
	return s.ObservedAt.Sub(s.Waiting.Since) >= MinStartTime
}

// timeLeft estimates the remaining duration of the run. It returns 0 unless the run is making progress.
func (m *moment) timeLeft() time.Duration {
	status := &m.Status
	if !Working(status) || m.Paused != nil || Cancelling(status) {
		return 0
	}
	if HeldUp(status) || m.anyMemberWith(Overdue, Unready) {
		return 0
	}

	if m.Waves != nil && m.Waves.Left != 0 {
		return m.Waves.Left
	}
	return m.Left
}
