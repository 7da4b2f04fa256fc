package situation

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The kinds of a Trouble. Each is also the topic of a Finding, and a key of the plain output.
const (
	Failed       = "failed"
	Overdue      = "overdue" // not back from its restart
	Unready      = "unready" // restarted, but not healthy
	Alarmed      = "alarmed"
	Damaged      = "damaged" // its replica may differ from the others
	Replaced     = "replaced"
	Duplicated   = "duplicated" // several servers have its ID
	Refusing     = "refusing"
	OutOfService = "not serving"
	Drifted      = "drifted"
	OnTrial      = "on trial"
	Unresponsive = "not answering"
	Noted        = "with a note"
	Lingering    = "with old processes"
)

// SeparateDuplicates is what to do about servers that have the same ID.
const SeparateDuplicates = "restart the servers that share an ID, each with its own MemberID if you set one, " +
	"and wait two minutes"

// A Trouble is a finding about one member. Its headline lacks the subject, which is that member.
type Trouble struct {
	Finding
	Member *api.StatusMember
}

// Troubles returns what is wrong with each member, in the order of the kinds above.
func Troubles(s *api.Status, now time.Time) []Trouble { return at(s, now).troubles }

// troubleOrder has the kinds of a Trouble, the most important first.
var troubleOrder = []string{
	Damaged, Failed, Overdue, Unready, Alarmed, Replaced, Duplicated, Refusing, OutOfService, Drifted,
	OnTrial, Unresponsive, Noted, TopicData, Lingering,
}

// findTroubles fills m.troubles with the problems of all members, sorted by kind.
func (m *moment) findTroubles() {
	for i := range m.Members {
		m.judge(&m.Members[i])
	}
	slices.SortStableFunc(m.troubles, func(a, b Trouble) int {
		return slices.Index(troubleOrder, a.Topic) - slices.Index(troubleOrder, b.Topic)
	})
}

// report adds a problem of member. The caller may amend the result until the next call.
func (m *moment) report(member *api.StatusMember, kind string, severity Severity, headline, detail string) *Trouble {
	finding := Finding{Topic: kind, Severity: severity, Headline: headline, Detail: strings.TrimSuffix(detail, ".")}
	m.troubles = append(m.troubles, Trouble{Finding: finding, Member: member})
	return &m.troubles[len(m.troubles)-1]
}

// judge adds the problems of one member.
func (m *moment) judge(member *api.StatusMember) {
	// These are reported whatever the member is doing.
	if member.Damaged != "" {
		m.report(member, Damaged, Critical, "has a damaged replica", member.Damaged)
	}
	if member.Duplicate {
		m.report(member, Duplicated, Warning, "is several servers with the same ID",
			"An upgrade reaches only one of them")
	}
	m.judgeOldProcesses(member)

	// A member is expected to be out of service for a part of its turn.
	hasTurn := Working(&m.Status) && m.Run != nil && InFlight(member.State)
	if hasTurn {
		m.judgeTurn(member)
		return
	}

	// The operator has given up on an excluded member. A member in a rolling restart needs time to return.
	if Excluded(&m.Status, member) || m.justRestarted(member.ID) {
		return
	}

	m.judgeService(member)
	m.judgeObservation(member)
	m.judgeBusy(member)
	m.judgeCommit(member)
	m.judgeVersion(member)
	m.judgeFiles(member)
}

// justRestarted reports whether a rolling restart has taken the member id out of service too recently to judge it.
func (m *moment) justRestarted(id string) bool {
	restart := m.RollingRestart
	if !inRestart(&m.Status, id) || restart.Drain {
		return false
	}
	return m.now.Sub(restart.Turn.Since) < m.startTime+m.StopTimeout
}

// judgeOldProcesses adds a notice for the processes that member still runs after hand-overs.
func (m *moment) judgeOldProcesses(member *api.StatusMember) {
	if text := describeOldProcesses(member); text != "" {
		m.report(member, Lingering, Info, "still runs "+text, "An old process takes no new work, and blocks a commit")
	}

	for _, process := range member.Old {
		if process.Accepting {
			headline := "serves from its old process " + strconv.Itoa(process.PID) + ", with " + process.Version
			if process.Because != "" {
				headline += ", because the new one " + process.Because
			}
			m.report(member, Lingering, Info, headline, "The new process gets the clients once it can serve them")
		}
	}
}

// judgeTurn adds a problem if an upgrading member has been unresponsive or unhealthy for longer than a restart may
// take. It includes what will happen at the member's deadline.
func (m *moment) judgeTurn(member *api.StatusMember) {
	// The member is not late until it has been in its current state for as long as a start may take.
	if member.Since == nil || m.now.Sub(*member.Since) < m.startTime {
		return
	}

	rejoining := member.State == string(tracking.Rejoining)
	reason := value(member.Reason)
	unusualWait := reason != "" && ReasonOf(reason).Wait != Routine // a routine wait is part of every run

	var trouble *Trouble
	switch {
	case Restarting(member):
		// The member has left for its restart, and has not responded since.
		trouble = m.report(member, Overdue, Critical, "is not responding after its restart into "+m.Run.To, "")
		// Silent holds the error of a request, and only a rejoining member is sent requests.
		if rejoining {
			trouble.Detail = member.Silent
		}
	case !member.Healthy:
		// The member is silent in a part of its turn other than the restart.
		trouble = m.report(member, Unresponsive, Critical, "is not responding", member.Silent)
	case rejoining && unusualWait:
		// The member responds after its restart, but something keeps it from rejoining.
		trouble = m.report(member, Unready, Critical, "has not become healthy on "+m.Run.To, value(member.Message))
	default:
		return
	}

	m.addTurnDeadline(trouble, member)
}

// addTurnDeadline adds to the trouble of an upgrading member what will happen at that member's deadline, and when.
func (m *moment) addTurnDeadline(trouble *Trouble, member *api.StatusMember) {
	switch {
	case member.PutBackAt != nil && Reversible(&m.Status, *member):
		// The member will restore its service without help.
		trouble.Severity = Warning
		trouble.Then = "Unless it recovers, it rolls back to " + m.Run.From
		trouble.Deadline = *member.PutBackAt
	case member.Until != nil:
		trouble.Then = m.describeTimeout(member)
		trouble.Deadline = *member.Until
	}
}

// describeTimeout says what happens when the turn of member times out.
func (m *moment) describeTimeout(member *api.StatusMember) string {
	turnFails := "Unless it recovers, its " + Kind(m.Run) + " fails"
	if !IsRollback(m.Run) && !Reversible(&m.Status, *member) {
		return "NoWayBack rules out a rollback. " + turnFails
	}

	rollingBack := IsRollback(m.Run) || m.Run.GoesBack != nil
	if m.Fleet != nil && rollingBack && !member.Healthy {
		return "Unless it recovers, the rollback stops waiting for it"
	}
	return turnFails
}

// judgeService adds the problems with the last turn and the health of a member that is not being upgraded.
func (m *moment) judgeService(member *api.StatusMember) {
	status := &m.Status

	// A failed turn no longer matters once its run has been removed (Idle).
	if member.State == string(tracking.TurnFailed) && !Idle(*status) {
		message := strings.TrimPrefix(value(member.Message), member.ID+" ")
		m.report(member, Failed, Warning, "failed its "+Kind(m.Run), cmp.Or(message, value(member.Reason)))
	}

	if m.expectedAway(member) {
		return
	}

	// In a fleet, the count of the members that serve decides whether an absence is critical.
	severity := Critical
	if m.Fleet != nil {
		severity = Warning
	}
	reason := member.NotServing
	tooFewAvailable := waitsFor(status, reasons.TooManyDown) || waitsFor(status, reasons.QuorumAtRisk)

	switch {
	case reason == reasons.Drained:
		m.report(member, OutOfService, Warning, "is still drained, and has not been stopped", "")
	case !member.Healthy:
		m.report(member, Unresponsive, severity, "is not responding", member.Silent)
	case reason != "":
		m.report(member, OutOfService, severity, "is not serving: "+ReasonOf(reason).Summary, "")
	case tooFewAvailable && m.awaits(member.ID):
		// The member responds and serves, yet the run names it as a cause of its wait.
		m.report(member, OutOfService, Warning, "counts as unavailable, and blocks the run", "")
	}
}

// judgeObservation adds the alarm and the crashes that member has seen since it accepted its binary.
func (m *moment) judgeObservation(member *api.StatusMember) {
	if bake := member.Bake; bake != nil {
		switch {
		case bake.Returned:
			m.report(member, Alarmed, Critical, "has undone its rollback", bake.Alarm)
		case bake.Alarm != "":
			severity := Critical
			if !anyRuns(&m.Status, bake.Version) {
				// The release has been rolled back everywhere.
				severity = Warning
			}
			m.report(member, Alarmed, severity, "raised an alarm after its upgrade", bake.Alarm)
		}
	}

	if observation := member.Observation; observation != nil && observation.Crashes > 0 {
		crashes := humanize.Count(observation.Crashes, "crash", "crashes")
		m.report(member, Noted, Warning, "has had "+crashes+" of "+observation.Version,
			"Its log may show why. This warning ends with the observation")
	}
}

// slowCommit is how long a Committed hook runs before the status mentions it. Most return at once.
const slowCommit = time.Second

// judgeCommit adds a notice if the Committed hook of member is still running.
func (m *moment) judgeCommit(member *api.StatusMember) {
	since := member.CommittingSince
	if since == nil || m.now.Sub(*since) < slowCommit {
		return
	}
	if waitsFor(&m.Status, reasons.Committing) && m.Waiting.Member == member.ID {
		return // the finding about the run says so
	}
	m.report(member, Noted, Info, "is still running its Committed hook",
		"It begins no upgrade, restart or drain until that returns")
}

// isBusy reports whether a member postpones its upgrade, up to a deadline, because its application is busy.
func isBusy(member *api.StatusMember) bool {
	return value(member.Reason) == reasons.MemberBusy && member.Until != nil
}

// judgeBusy adds a notice if member postpones its upgrade.
func (m *moment) judgeBusy(member *api.StatusMember) {
	if !isBusy(member) || m.Paused != nil {
		return
	}
	// The finding about the run reports the member that it waits for.
	if waitsFor(&m.Status, reasons.MemberBusy) && m.Waiting.Member == member.ID {
		return
	}

	trouble := m.report(member, Noted, Info, "is busy", value(member.Message))
	trouble.Then = "Even if it stays busy, its upgrade goes on"
	trouble.Deadline = *member.Until
}

// judgeVersion adds a problem if member runs an unexpected version, or one that is still on trial.
func (m *moment) judgeVersion(member *api.StatusMember) {
	if member.Expected != "" {
		m.reportDrift(member, member.Expected)
	}
	if member.OnTrial {
		m.report(member, OnTrial, Warning, "is still on trial with "+member.Version,
			"It keeps that version if it becomes healthy, and otherwise rolls back if it can")
	}
}

// reportDrift adds the problem that member does not run the expected version.
func (m *moment) reportDrift(member *api.StatusMember, expected string) {
	headline := "runs " + member.Version + ", but should run " + expected
	// Do not recommend a release that has failed.
	if bake := member.Bake; bake != nil && bake.Alarm != "" && bake.Version == expected {
		headline = "runs " + member.Version + " instead of " + expected
	} else if member.ExpectedFailed {
		headline = "runs " + member.Version + ", since " + expected + " was rolled back on its machine"
	}

	trouble := m.report(member, Drifted, Warning, headline, "")
	switch {
	case m.Fleet != nil && slices.Contains(m.Fleet.CatchingUp, member.ID):
		trouble.Severity = Info
		trouble.Detail = "It is catching up"
	case isBusy(member):
		trouble.Severity = Info
	case member.Behind != "":
		trouble.Detail = "It has not caught up: " + strings.TrimSuffix(member.Behind, ".")
	}
}

// judgeFiles adds the problems with a member's binary, staged archive, certificate and data.
func (m *moment) judgeFiles(member *api.StatusMember) {
	switch {
	case member.AtPath == api.AtPathNone:
		m.report(member, Replaced, Critical, "cannot restart: its binary was deleted", "Restore the file")
	case awaitsRestart(*member):
		m.report(member, Replaced, Warning, "does not run the installed file",
			"It runs "+member.Version+" until its next restart")
	case member.AtPath != "":
		m.report(member, Replaced, Warning, "had its binary replaced outside an upgrade",
			"Its next restart runs that file; restore the original unless that is intended")
	}

	if Staged(&m.Status) {
		message := value(member.Message)
		// A member may simply not have fetched the archive yet. Only a message shows that it has a problem.
		lacksArchive := !member.Holds && message != ""
		if lacksArchive || distrusts(*member) {
			m.report(member, Refusing, Warning, "has not accepted the archive", cmp.Or(message, value(member.Reason)))
		}
	}

	// The status has the certificate's expiry only if the renewal is overdue.
	if expiry := member.Certificate; expiry != nil {
		m.report(member, Noted, Warning, "needs a new certificate: it is valid until "+formatTime(*expiry),
			"It cannot rejoin with an expired certificate")
	}

	if member.BadTLSFiles {
		m.report(member, Noted, Warning, "could not restart with its TLS files", "Run check for the details")
	}

	if data := member.Data; data != nil && data.Outcome != "" && data.Outcome != tracking.DataKept {
		m.report(member, TopicData, Warning, "has rolled back, and its data is "+data.Outcome, data.Text)
	}
}

// describeOldProcesses describes the old processes that member still runs after hand-overs, with their connections and
// jobs. It omits one that only stands by during a trial, or accepts the clients.
func describeOldProcesses(member *api.StatusMember) string {
	onTrial := member.OnTrial || InFlight(member.State)

	var descriptions []string
	for _, process := range member.Old {
		standsByInTrial := process.State == api.OldStandby && onTrial
		if standsByInTrial || process.Accepting {
			continue
		}

		facts := []string{"process " + strconv.Itoa(process.PID)}
		if process.Connections > 0 {
			facts = append(facts, humanize.Count(process.Connections, "connection", "connections"))
		}
		if process.Jobs > 0 {
			facts = append(facts, humanize.Count(process.Jobs, "job", "jobs"))
		}
		if process.InStop && process.Connections+process.Jobs == 0 {
			facts = append(facts, "in its stop function")
		}
		if process.State == api.OldStopping {
			facts = append(facts, "being stopped")
		}
		if !process.Until.IsZero() {
			facts = append(facts, "until "+formatTime(process.Until))
		}
		descriptions = append(descriptions, process.Version+" ("+strings.Join(facts, ", ")+")")
	}
	return strings.Join(descriptions, " and ")
}

// distrusts reports whether a member permanently rejects the staged archive, for example after its key was removed.
func distrusts(m api.StatusMember) bool {
	if m.Reason == nil {
		return false
	}
	refusal := RefuseArchive(&archive.Error{Reason: *m.Reason})
	return refusal.Kind == api.Untrusted
}

// membersWith returns the IDs of the members that have a problem of one of the given kinds.
func (m *moment) membersWith(kinds ...string) []string {
	var members []string
	for _, trouble := range m.troubles {
		if slices.Contains(kinds, trouble.Topic) {
			members = append(members, trouble.Member.ID)
		}
	}
	return members
}

// anyMemberWith reports whether some member has a problem of one of the given kinds.
func (m *moment) anyMemberWith(kinds ...string) bool { return len(m.membersWith(kinds...)) > 0 }

// awaits reports whether the member id is a cause of the run's current wait.
func (m *moment) awaits(id string) bool {
	return m.Waiting != nil && slices.Contains(m.Waiting.Because, id)
}

// awaitedDown returns the members that do not respond, and that the run waits for. The status reports such a run as
// stalled.
func (m *moment) awaitedDown() []string {
	if m.Waiting == nil {
		return nil
	}

	var awaited []string
	for _, id := range m.membersWith(Unresponsive) {
		if m.awaits(id) || m.Waiting.Member == id {
			awaited = append(awaited, id)
		}
	}
	return awaited
}
