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
	"github.com/leaderlast/leaderlast/internal/stable"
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

// findTroubles fills m.troubles with the problems of all members, sorted by kind.
func (m *moment) findTroubles() {
	for i := range m.Members {
		member := &m.Members[i]
		add := func(kind string, severity Severity, headline, detail string) *Trouble {
			f := Finding{Topic: kind, Severity: severity, Headline: headline, Detail: strings.TrimSuffix(detail, ".")}
			m.troubles = append(m.troubles, Trouble{f, member})
			return &m.troubles[len(m.troubles)-1]
		}
		if member.Damaged != "" {
			add(Damaged, Critical, "has a damaged replica", member.Damaged)
		}
		if member.Duplicate {
			add(Duplicated, Warning, "is several servers with the same ID", "An upgrade reaches only one of them")
		}
		if text := describeOld(member); text != "" {
			add(Lingering, Info, "still runs "+text, "An old process takes no new work, and blocks a commit")
		}
		for _, p := range member.Old {
			if p.Accepting {
				add(Lingering, Info, "serves from its old process "+strconv.Itoa(p.PID)+", with "+p.Version,
					"The new process gets the clients once it is ready")
			}
		}
		if Working(&m.Status) && InFlight(member.State) && m.Run != nil {
			m.judgeTurn(member, add)
		} else if !Excluded(&m.Status, member) && !m.justRestarted(member.ID) {
			m.judgeService(member, add)
			m.judgeFiles(member, add)
		}
	}
	order := []string{Damaged, Failed, Overdue, Unready, Alarmed, Replaced, Duplicated, Refusing, OutOfService, Drifted,
		OnTrial, Unresponsive, Noted, TopicData, Lingering}
	stable.Sort(m.troubles, func(a, b Trouble) int {
		return slices.Index(order, a.Topic) - slices.Index(order, b.Topic)
	})
}

// justRestarted reports whether a rolling restart has taken the member id out of service too recently to judge it.
func (m *moment) justRestarted(id string) bool {
	r := m.RollingRestart
	return inRestart(&m.Status, id) && !r.Drain && m.now.Sub(r.Turn.Since) < m.startTime+m.StopTimeout
}

type addTrouble func(kind string, severity Severity, headline, detail string) *Trouble

// judgeTurn adds a problem if an upgrading member has been unresponsive or unhealthy for longer than a restart may
// take. It includes what will happen at the member's deadline.
func (m *moment) judgeTurn(member *api.StatusMember, add addTrouble) {
	var t *Trouble
	switch reason := value(member.Reason); {
	case member.Since == nil || m.now.Sub(*member.Since) < m.startTime:
		return
	case Restarting(member):
		t = add(Overdue, Critical, "is not responding after its restart into "+m.Run.To, "")
		if member.State == string(tracking.Rejoining) { // no request is sent to it before this state
			t.Detail = member.Silent
		}
	case !member.Healthy:
		t = add(Unresponsive, Critical, "is not responding", member.Silent)
	case member.State == string(tracking.Rejoining) && reason != "" && ReasonOf(reason).Wait != Routine:
		t = add(Unready, Critical, "has not become healthy on "+m.Run.To, value(member.Message))
	default:
		return
	}
	if member.PutBackAt != nil && Reversible(&m.Status, *member) {
		t.Severity, t.Deadline = Warning, *member.PutBackAt
		t.Then = "Unless it recovers, it rolls back to " + m.Run.From
	} else if member.Until != nil {
		t.Then, t.Deadline = "Unless it recovers, its "+Kind(m.Run)+" fails", *member.Until
		if !IsRollback(m.Run) && !Reversible(&m.Status, *member) {
			t.Then = "NoWayBack rules out a rollback. " + t.Then
		} else if m.Fleet != nil && !member.Healthy && (IsRollback(m.Run) || m.Run.GoesBack != nil) {
			t.Then = "Unless it recovers, the rollback stops waiting for it"
		}
	}
}

// judgeService adds the problems with the health and version of a member that is not being upgraded.
func (m *moment) judgeService(member *api.StatusMember, add addTrouble) {
	s := m.Status
	severity := Critical
	if s.Fleet != nil { // the count of those that serve decides whether that is critical
		severity = Warning
	}
	if member.State == string(tracking.TurnFailed) && !Idle(s) {
		message := strings.TrimPrefix(value(member.Message), member.ID+" ")
		add(Failed, Warning, "failed its "+Kind(s.Run), cmp.Or(message, value(member.Reason)))
	}
	switch reason := NotServing(&s, member); {
	case m.expectedAway(member):
	case reason == reasons.Drained:
		add(OutOfService, Warning, "is still drained, and has not been stopped", "")
	case !member.Healthy:
		add(Unresponsive, severity, "is not responding", member.Silent)
	case reason != "":
		add(OutOfService, severity, "is not serving: "+ReasonOf(reason).Summary, "")
	case (waitsFor(&s, reasons.TooManyDown) || waitsFor(&s, reasons.QuorumAtRisk)) && m.awaits(member.ID):
		add(OutOfService, Warning, "counts as unavailable, and blocks the run", "")
	}
	if b := member.Bake; b != nil && b.Returned {
		add(Alarmed, Critical, "has undone its rollback", b.Alarm)
	} else if b != nil && b.Alarm != "" {
		t := add(Alarmed, Critical, "raised an alarm after its upgrade", b.Alarm)
		if !slices.ContainsFunc(s.Members, func(o api.StatusMember) bool { return o.Version == b.Version }) {
			t.Severity = Warning // the release has been rolled back everywhere
		}
	}
	if b := member.Observation; b != nil && b.Crashes > 0 {
		add(Noted, Warning, "has had "+humanize.Count(b.Crashes, "crash", "crashes")+" of "+b.Version, "")
	}
	busy := value(member.Reason) == reasons.MemberBusy && member.Until != nil
	if busy && s.Paused == nil && !(waitsFor(&s, reasons.MemberBusy) && s.Waiting.Member == member.ID) {
		t := add(Noted, Info, "is busy", value(member.Message))
		t.Then, t.Deadline = "Even if it stays busy, its upgrade goes on", *member.Until
	}
	m.judgeCommit(member, add)
	if expected := Expected(&s, member); expected != "" {
		relation := ", but should run "
		if b := member.Bake; b != nil && b.Alarm != "" && b.Version == expected { // do not recommend a release that has failed
			relation = " instead of "
		}
		t := add(Drifted, Warning, "runs "+member.Version+relation+expected, "")
		if s.Fleet != nil && slices.Contains(s.Fleet.CatchingUp, member.ID) {
			t.Severity = Info
			t.Detail = "It is catching up"
		} else if busy {
			t.Severity = Info
		} else if member.Behind != "" {
			t.Detail = "It has not caught up: " + strings.TrimSuffix(member.Behind, ".")
		}
	}
	if member.OnTrial {
		add(OnTrial, Warning, "is still on trial with "+member.Version,
			"It keeps that version if it becomes healthy, and otherwise rolls back if it can")
	}
}

// slowCommit is how long a Committed hook runs before the status mentions it. Most return at once.
const slowCommit = time.Second

// judgeCommit notes that a member's Committed hook is still running, unless the run already shows that as its wait.
func (m *moment) judgeCommit(member *api.StatusMember, add addTrouble) {
	since := member.CommittingSince
	if since == nil || m.now.Sub(*since) < slowCommit {
		return
	}
	if waitsFor(&m.Status, reasons.Committing) && m.Waiting.Member == member.ID {
		return
	}
	add(Noted, Info, "is still running its Committed hook", "It begins no upgrade or restart until that returns")
}

// judgeFiles adds the problems with a member's binary, staged archive, certificate and data.
func (m *moment) judgeFiles(member *api.StatusMember, add addTrouble) {
	if member.AtPath == api.AtPathNone {
		add(Replaced, Critical, "cannot restart: its binary was deleted", "Restore the file")
	} else if awaitsRestart(*member) {
		add(Replaced, Warning, "does not run the installed file", "It runs "+member.Version+" until its next restart")
	} else if member.AtPath != "" {
		add(Replaced, Warning, "had its binary replaced outside an upgrade",
			"Its next restart runs that file; restore the original unless that is intended")
	}
	if Staged(&m.Status) && (distrusts(*member) || !member.Holds && value(member.Message) != "") {
		add(Refusing, Warning, "has not accepted the archive", cmp.Or(value(member.Message), value(member.Reason)))
	}
	if end := member.Certificate; end != nil {
		add(Noted, Warning, "needs a new certificate: it is valid until "+end.UTC().Format("2006-01-02 15:04 UTC"),
			"A member cannot rejoin with an expired certificate")
	}
	if d := member.Data; d != nil && d.Outcome != "" && d.Outcome != tracking.DataKept {
		add(TopicData, Warning, "has rolled back, and its data is "+d.Outcome, d.Text)
	}
}

// describeOld describes the old processes that m still runs after hand-overs, with their connections and jobs. It omits
// one that only stands by during a trial, or still accepts the clients.
func describeOld(m *api.StatusMember) string {
	var texts []string
	for _, p := range m.Old {
		facts := []string{"process " + strconv.Itoa(p.PID)}
		add := func(applies bool, fact string) {
			if applies {
				facts = append(facts, fact)
			}
		}
		add(p.Connections > 0, humanize.Count(p.Connections, "connection", "connections"))
		add(p.Jobs > 0, humanize.Count(p.Jobs, "job", "jobs"))
		add(p.InStop && p.Connections+p.Jobs == 0, "in its stop function")
		add(p.State == api.OldStopping, "being stopped")
		add(!p.Until.IsZero(), "until "+p.Until.UTC().Format("2006-01-02 15:04 UTC"))
		standsByInTrial := p.State == api.OldStandby && (m.OnTrial || InFlight(m.State))
		if !standsByInTrial && !p.Accepting {
			texts = append(texts, p.Version+" ("+strings.Join(facts, ", ")+")")
		}
	}
	return strings.Join(texts, " and ")
}

// distrusts reports whether a member permanently rejects the staged archive, for example after its key was removed.
func distrusts(m api.StatusMember) bool {
	return m.Reason != nil && api.RefuseArchive(&archive.Error{Reason: *m.Reason}).Kind == api.Untrusted
}

// with returns the IDs of the members that have a problem of one of the given kinds.
//
//go:noinline
func (m *moment) with(kinds ...string) (ids []string) {
	for _, t := range m.troubles {
		if slices.Contains(kinds, t.Topic) {
			ids = append(ids, t.Member.ID)
		}
	}
	return ids
}

// awaits reports whether the member id is a cause of the run's current wait.
func (m *moment) awaits(id string) bool {
	return m.Waiting != nil && slices.Contains(m.Waiting.Because, id)
}

// awaitedDown returns the members that do not respond, and that the run waits for. The status reports such a run as
// stalled.
func (m *moment) awaitedDown() []string {
	return slices.DeleteFunc(m.with(Unresponsive), func(id string) bool {
		return !m.awaits(id) && (m.Waiting == nil || m.Waiting.Member != id)
	})
}
