// Package situation decides what a status means: its state and severity, which members serve, what is wrong, and
// what to do next. The commands, the page, the notifications and the alert rules only present that.
//
// The package is pure, and its results are never stored. It decides by fields; only legacy.go reads sentences.
// Its texts quote the server unescaped, so escape them for the place where they are shown.
package situation

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/stable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A State is what `status --exit-code` reports.
type State string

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

// A Severity rates a finding, with the names that the alert rules use.
type Severity string

// The severities.
const (
	Critical Severity = "critical"
	Warning  Severity = "warning"
	Info     Severity = "info"
	OK       Severity = "ok"
)

// rank orders severities for sorting: Critical is highest, then Warning; Info and OK are equal.
func (s Severity) rank() int { return slices.Index([]Severity{Warning, Critical}, s) }

// A Situation is the meaning of one status. Its size does not grow with the number of members.
type Situation struct {
	State    State         `json:"state"`
	Severity Severity      `json:"severity"` // of the first finding
	Headline string        `json:"headline"` // likewise
	Serving  Serving       `json:"serving"`
	Left     time.Duration `json:"left_ns,omitempty"` // estimated time left; 0 if the run is blocked or over
	Start    time.Duration `json:"start_ns"`          // how long a restart may take, for a disconnected client
	Findings []Finding     `json:"findings"`          // the worst first; never empty
	Next     []Step        `json:"next,omitempty"`
}

// A Document is a status with its meaning, as the API and the commands write it in JSON.
type Document struct {
	api.Status
	Situation Situation `json:"situation"`
}

// A Finding is one fact that an operator should know.
type Finding struct {
	Topic    string   `json:"topic"`
	Severity Severity `json:"severity"`
	Headline string   `json:"headline"`          // without a full stop
	Detail   string   `json:"detail,omitempty"`  // likewise
	Members  []string `json:"members,omitempty"` // the affected members; a long list is truncated

	// Then happens at Deadline unless something changes.
	Then     string    `json:"then,omitempty"`
	Deadline time.Time `json:"deadline,omitzero"`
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
// that member may be unreachable while its Stop hook shuts the application down. It is 0 if the member has already
// restarted, or has responded during its Stop, since it is then expected to respond until Stop returns.
func StopTime(s *api.Status) time.Duration {
	if slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.ID == s.ObservedBy && (value(m.Reason) == reasons.Stopping || m.NewBoot)
	}) {
		return 0
	}
	return s.StopTimeout
}

// at evaluates s at the time now: it derives the expected restart time, and finds each member's problems.
func at(s *api.Status, now time.Time) *moment {
	m := &moment{Status: *s, now: now, startTime: MinStartTime}
	for _, member := range s.Members {
		m.startTime = max(m.startTime, time.Duration(2*member.Away*float64(time.Second)))
	}
	m.findTroubles()
	return m
}

// Of interprets the status s for an operator: its overall state, what is wrong, and what to do next. now is on the
// clock of the server.
func Of(s *api.Status, now time.Time) Situation { return OfMember(s, now, "") }

// OfMember interprets the status s for an operator: its overall state, its findings with the worst first, and the
// suggested next steps. It ignores the problems of members other than id, unless id is empty.
func OfMember(s *api.Status, now time.Time, id string) Situation {
	m := at(s, now)
	if CutOff(s) {
		return m.whileCutOff()
	}
	sit := Situation{Serving: CountServing(s), Left: m.timeLeft(), Start: m.startTime + StopTime(s), Next: m.steps()}
	outage := m.unavailable(sit.Serving)
	m.troubles = slices.DeleteFunc(m.troubles, func(t Trouble) bool { return id != "" && t.Member.ID != id })
	part := *m
	if i := slices.IndexFunc(s.Members, func(member api.StatusMember) bool { return member.ID == id }); i >= 0 && id != "" {
		part.Members = s.Members[i : i+1]
	}
	sit.State = part.state()
	if outage {
		sit.State = StateUnavailable
		if s.Fleet != nil || !Single(s) { // a standalone server has its own finding
			sit.Findings = []Finding{m.outage(sit.Serving)}
		}
	}
	sit.Findings = append(sit.Findings, m.findings()...)
	stable.Sort(sit.Findings, func(a, b Finding) int { return b.Severity.rank() - a.Severity.rank() })
	sit.Severity, sit.Headline = sit.Findings[0].Severity, sit.Findings[0].Headline
	if sit.State == StateOK && sit.Severity == Critical {
		sit.State = StateMemberDown
		if sit.Findings[0].Topic == TopicRelease || sit.Findings[0].Topic == Alarmed {
			sit.State = StateAlarm
		}
	}
	return sit
}

// state classifies the status for "status --exit-code". The first matching case wins.
func (m *moment) state() State {
	switch s := m.Status; {
	case Halted(&s), Working(&s) && s.Paused != nil:
		return StatePaused
	case Restarts(&s) && holderLost(s.RollingRestart):
		return StateMemberDown
	case Restarts(&s) && s.RollingRestart.Waiting == nil:
		return StateWorking
	case Restarts(&s) && len(m.with(Unresponsive)) > 0:
		return StateStalled
	case Restarts(&s) && Holder(s.RollingRestart) != "" && len(Alarms(&s)) > 0: // a reservation may last for hours
		return StateAlarm
	case Restarts(&s):
		return StateWaiting
	case DownAfterRestart(&s):
		return StateMemberDown
	case (Idle(s) || Finished(&s)) && len(m.with(Drifted, Duplicated)) > 0:
		return StateDrift
	case Ended(&s) && Result(&s) != StateOK:
		return Result(&s)
	case !Working(&s) && slices.ContainsFunc(Alarms(&s), func(a api.Alarm) bool { return m.shows(a.Member) }):
		return StateAlarm
	case Staged(&s):
		return StateStaged
	case RestartFailed(&s):
		return StateFailed
	case AwaitsVerdict(&s):
		return StateWaiting
	case !Working(&s):
		return StateOK
	case len(m.with(Overdue))+len(m.awaitedDown()) > 0:
		return StateStalled
	case s.Waiting != nil:
		return StateWaiting
	}
	return StateWorking
}

// shows reports whether the member id is one of those that m describes, or is "", which stands for all.
func (m *moment) shows(id string) bool {
	return id == "" || slices.ContainsFunc(m.Members, func(member api.StatusMember) bool { return member.ID == id })
}

// Result returns how the run of s has ended. A finished rollback does not count as a success if it has left members on
// another version.
func Result(s *api.Status) State {
	switch {
	case s.Run != nil && value(s.Run.Result) == tracking.EndCancelled:
		return StateCancelled
	case Finished(s) && (!IsRollback(s.Run) || !leftBehind(s)):
		return StateOK
	case len(Down(s)) > 0 && (s.Fleet == nil || !Finished(s)):
		return StateMemberDown
	}
	return StateFailed
}

// LongWait is how long a wait may last beside turns in flight before the run counts as held up.
const LongWait = 30 * time.Second

// HeldUp reports whether the run is blocked: it has a wait that is not routine, and either no member is upgrading or
// the wait has lasted for LongWait.
func HeldUp(s *api.Status) bool {
	w := s.Waiting
	return w != nil && ReasonOf(w.Reason).Wait != Routine &&
		(len(InFlightIDs(s)) == 0 || s.ObservedAt.Sub(w.Since) >= LongWait)
}

// NeedsIntervention reports whether s waits for something that a person has to fix. A member that has just restarted
// can cause such a wait for a moment, so it has to last.
func NeedsIntervention(s *api.Status) bool {
	w := s.Waiting
	return w != nil && ReasonOf(w.Reason).Wait == Manual &&
		(Halted(s) || w.Reason == reasons.UnknownState || s.ObservedAt.Sub(w.Since) >= MinStartTime)
}

// TimeLeft estimates the remaining duration of the run, or returns 0 if it cannot.
func TimeLeft(s *api.Status) time.Duration { return at(s, s.ObservedAt).timeLeft() }

// timeLeft estimates the remaining duration of the run. It returns 0 unless the run is making progress.
func (m *moment) timeLeft() time.Duration {
	s := m.Status
	if !Working(&s) || HeldUp(&s) || s.Paused != nil || Cancelling(&s) || len(m.with(Overdue, Unready)) > 0 {
		return 0
	}
	return cmp.Or(cmp.Or(s.Waves, &api.Waves{}).Left, s.Left)
}
