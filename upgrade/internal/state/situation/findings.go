package situation

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The topics of findings, besides the kinds of a Trouble.
const (
	TopicRun     = "run"
	TopicServing = "serving"
	TopicRelease = "release"
	TopicStale   = "stale"
	TopicFeed    = "feed"
	TopicData    = "data"
	TopicCanary  = "canary"
	TopicCut     = "cut"
	TopicRestart = "restart"

	TopicRolledBack = "rolled-back"
)

// maxCacheAge is how long a cache may hold the feed without a warning: the default time between two polls.
const maxCacheAge = time.Hour

// maxFindingMembers is the most members that a Finding lists.
const maxFindingMembers = 50

// truncateMembers returns as many of members as a Finding lists.
func truncateMembers(members []string) []string {
	return members[:min(len(members), maxFindingMembers)]
}

// A findingList collects findings in the order of their importance.
type findingList []Finding

func (l *findingList) add(topic string, severity Severity, headline, detail string) {
	*l = append(*l, Finding{Topic: topic, Severity: severity, Headline: headline, Detail: detail})
}

// findings returns the messages that the status shows to an operator about the run, the members, the release and
// automatic updates. The caller adds the one about too few serving members. Among those of equal severity, the more
// important comes first.
func (m *moment) findings() []Finding {
	status := &m.Status
	var list findingList

	// A restart in progress comes before the run. One that has ended is added at the end.
	restart := m.RollingRestart
	if restart.InProgress() {
		list = append(list, RestartFinding(status))
	}

	if feed := feedOf(status); feed.Withdrawn != "" {
		detail := feed.Withdrawn
		if feed.Rollback != nil {
			detail += "; " + feed.Rollback.Message
		}
		list.add(TopicRelease, Critical, "A withdrawn release is running", detail)
	}
	if m.RolledBack != "" {
		list = append(list, m.rolledBackFinding())
	}
	// A halted fleet must be resumed first, so the advice to repeat the rollback waits until then.
	if version := lostRollback(status); version != "" && !Halted(status) {
		list.add(TopicRelease, Warning, "The database has lost the rollback of "+version,
			"No member catches up to "+Target(status)+" until you repeat it")
	}

	list = append(list, m.runFinding())
	list = append(list, m.memberFindings()...)
	list = append(list, m.canaryFindings()...)
	list = append(list, m.runNotices()...)

	if m.Disabled != "" {
		list.add(TopicRelease, Info, "Upgrades are disabled on "+m.ObservedBy, m.Disabled)
	}
	if m.Stale {
		list.add(TopicStale, Warning, "This status may be outdated",
			"The cluster did not respond, so "+m.ObservedBy+" reports its own copy")
	}
	list = append(list, m.feedFindings()...)

	// A run in progress is more recent than a restart that has ended, and hides it.
	restartEnded := restart != nil && !restart.InProgress()
	if restartEnded && !Working(status) {
		list = append(list, RestartFinding(status))
	}
	return list
}

// runNotices returns the findings that accompany the one about the run: what blocks upgrades, the work that restarts
// have interrupted, and releases that should not be installed.
func (m *moment) runNotices() []Finding {
	status := &m.Status
	var list findingList

	// During a run, the finding about the run describes the wait.
	if m.Waiting != nil && !Working(status) {
		list.add(TopicRun, Warning, "Upgrades are blocked, and need manual intervention", m.Waiting.Message)
	}

	runIsOpen := m.Run != nil && m.Run.CommittedAt == nil && !Idle(*status)
	if runIsOpen && m.Run.Cut != nil {
		cut := withoutRepeats(*m.Run.Cut)
		if Large(status) {
			// One line is enough here, since the history has more.
			cut.Lines = cut.Lines[:min(len(cut.Lines), 1)]
		}
		list.add(TopicCut, Warning, "Work was cut", CutText(&cut))
	}

	// A run may still start with the archive during staging, after staging, and after a failure.
	archiveAwaitsRun := !Idle(*status) && !Finished(status) && !Working(status)
	if why := m.whyArchiveUnusable(); why != "" && archiveAwaitsRun {
		list.add(TopicRelease, Warning, "The archive of "+m.Run.To+" can no longer be installed", why)
	}

	target := Target(status)
	if why := Withdrawal(status, target); why != "" {
		list.add(TopicRelease, Info, "The rollback target, "+target+", was withdrawn", why)
	}
	return list
}

// whyArchiveUnusable returns why no run can start with the archive on record; "" if one can.
func (m *moment) whyArchiveUnusable() string {
	status := &m.Status
	if m.Run == nil || IsRollback(m.Run) {
		return ""
	}

	if Expired(status) {
		return "It expired on " + formatTime(*m.Run.Expires)
	}
	if why := Withdrawal(status, m.Run.To); why != "" {
		return "It was withdrawn: " + why
	}
	if rejecting := ids(status, distrusts); len(rejecting) > 0 && Staged(status) {
		return "It is not trusted by " + names(rejecting)
	}
	return ""
}

// memberFindings merges identical problems of several members into one finding each. In a large cluster, it merges all
// problems of the same kind and severity.
func (m *moment) memberFindings() []Finding {
	type mergeKey struct {
		topic            string
		severity         Severity
		headline, detail string
	}
	var findings []Finding
	position := map[mergeKey]int{}

	for _, trouble := range m.troubles {
		// The finding about a failed run already reports the failure.
		if trouble.Topic == Failed && runFailed(&m.Status) {
			continue
		}
		if m.partOfRollback(trouble) {
			continue
		}

		key := mergeKey{topic: trouble.Topic, severity: trouble.Severity}
		if !Large(&m.Status) {
			key.headline = trouble.Headline
			key.detail = trouble.Detail
		}
		if _, seen := position[key]; !seen {
			position[key] = len(findings)
			findings = append(findings, trouble.Finding)
		}
		merged := &findings[position[key]]
		merged.Members = append(merged.Members, trouble.Member.ID)
	}

	for i := range findings {
		m.nameAffectedMembers(&findings[i])
	}
	return findings
}

// nameAffectedMembers completes a merged finding, whose headline has no subject yet. The first member becomes the
// subject, and the others follow in parentheses. It then shortens the finding's list of members.
func (m *moment) nameAffectedMembers(finding *Finding) {
	finding.Headline = m.subject(finding.Members[0]) + " " + finding.Headline
	if others := finding.Members[1:]; len(others) > 0 {
		finding.Headline += " (also " + names(others) + ")"
	}
	finding.Members = truncateMembers(finding.Members)
}

// subject returns the name of the member id in a headline, which is "The server" if it is standalone.
func (m *moment) subject(id string) string {
	if Single(&m.Status) && m.Fleet == nil {
		return "The server"
	}
	return id
}

// aboutRun returns a finding with the topic TopicRun.
func aboutRun(severity Severity, headline, detail string) Finding {
	return Finding{Topic: TopicRun, Severity: severity, Headline: headline, Detail: detail}
}

// runFinding returns the finding that describes the state of the current run, or that there is none.
func (m *moment) runFinding() Finding {
	status := &m.Status
	run := runOf(status)
	target := cmp.Or(run.To, "the new release")
	title := "The " + Kind(run) + " to " + target

	switch {
	case run.GoesBack != nil:
		return aboutRun(Info, "Cancelling the upgrade, then rolling back to "+run.GoesBack.To, "")
	case Cancelling(status):
		return aboutRun(Info, title+" is being cancelled", "")
	case Idle(*status), superseded(status):
		return m.idleFinding(title)
	case is(status, tracking.Staging) && Single(status):
		return aboutRun(Info, "Staging "+target, "")
	case is(status, tracking.Staging):
		return aboutRun(Info, "Copying "+target+" to the members", "")
	case Staged(status) && run.Unsigned:
		return aboutRun(Warning, title+" is staged", "The release is not signed")
	case Staged(status):
		return aboutRun(Info, title+" is staged", "Nothing has been changed yet")
	case Working(status):
		return m.workingFinding(title)
	case Result(status) == StateCancelled:
		return aboutRun(Warning, title+" was cancelled", "")
	case Finished(status):
		return m.finishedFinding(title)
	default:
		return m.failedFinding(title)
	}
}

// idleFinding describes a cluster whose last run, if any, has been removed. title names that run.
func (m *moment) idleFinding(title string) Finding {
	finding := aboutRun(OK, "No upgrade is in progress", "")
	if versions := m.versions(); len(versions) > 1 {
		finding = aboutRun(Warning, "The members run different versions", "The versions in use are "+names(versions))
	}

	run := runOf(&m.Status)
	if run.StartedAt != nil && value(run.Result) == tracking.EndCancelled {
		finding.Headline = title + " was cancelled"
	}
	return finding
}

// workingFinding describes a run in progress. title names the run, as in "The upgrade to 1.1.0".
func (m *moment) workingFinding(title string) Finding {
	status := &m.Status

	if m.Paused != nil {
		// If By is empty, the trimming leaves just "Paused".
		headline := strings.TrimSuffix("Paused by "+m.Paused.By, " by ")
		return aboutRun(Warning, headline, "")
	}
	if NeedsIntervention(status) {
		finding := aboutRun(Warning, title+" needs manual intervention", m.Waiting.Message)
		finding.Then = "The wait times out"
		finding.Deadline = m.Waiting.Until
		return finding
	}

	headline := title + " is in progress"
	if m.Waiting != nil {
		return aboutRun(Info, headline, m.Waiting.Message)
	}
	if inFlight := InFlightIDs(status); len(inFlight) > 0 && !Single(status) {
		return aboutRun(Info, headline, "Now working on "+names(inFlight))
	}
	return aboutRun(Info, headline, "")
}

// finishedFinding describes a finished run, and whether it can still be rolled back. title names the run.
func (m *moment) finishedFinding(title string) Finding {
	status := &m.Status
	finding := aboutRun(OK, title+" has finished", "")

	switch {
	case runOf(status).CommittedAt != nil:
		finding.Detail = "It is committed; rollback is no longer possible"
	case Allows(status, "rollback") && Target(status) != "":
		finding.Detail = Target(status) + " is kept for a rollback until you commit"
	}
	return finding
}

// failedFinding describes a failed run. title names the run.
func (m *moment) failedFinding(title string) Finding {
	status := &m.Status
	run := runOf(status)

	headline := title + " has failed"
	if member := value(run.FailedMember); member != "" && !Single(status) {
		headline += " on " + member
		inFirstWave := Rollout(status).Waves != "" && status.Waves.Current == 1
		if inFirstWave {
			headline += ", a canary"
		}
	}

	// A contained failure has left the member on a binary that works.
	severity := Critical
	if ReasonOf(value(run.Reason)).Contained {
		severity = Warning
	}

	detail := Failure(status)
	if impact := m.impactOfFailure(); impact != "" {
		detail = strings.TrimSuffix(detail, ".") + ". " + impact
	}
	return aboutRun(severity, headline, detail)
}

// impactOfFailure says for how long the clients of the member that has failed the run were affected, or returns "" if
// that is unknown. The record shows when they could be affected, but not whether the failed binary served some of them.
func (m *moment) impactOfFailure() string {
	run := runOf(&m.Status)
	i := slices.IndexFunc(m.Members, func(member api.StatusMember) bool { return member.ID == value(run.FailedMember) })
	if i < 0 || m.Members[i].Turn == nil || m.Members[i].Turn.Left.IsZero() {
		return ""
	}
	member := &m.Members[i]
	turn := member.Turn

	clients := "Clients"
	if !Single(&m.Status) {
		clients += " of " + member.ID
	}

	if value(run.Reason) != reasons.PutBack {
		if member.NotServing == "" {
			return "" // nothing has recorded when it recovered
		}
		return clients + " have been affected since the restart at " + formatTime(turn.Left)
	}

	span := max(turn.Ended.Sub(turn.Left).Round(time.Second), time.Second).String()
	if m.HandOver {
		return clients + " may not have noticed, since the old process stood by; the attempt took " + span
	}
	return clients + " were affected for up to " + span + ", from the restart until " + run.From + " was back"
}

// versions returns the sorted, distinct versions of the members that respond.
func (m *moment) versions() []string {
	var versions []string
	for _, member := range m.Members {
		if member.Healthy && member.Version != "" {
			versions = append(versions, member.Version)
		}
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// Failure returns why the run has failed.
func Failure(s *api.Status) string {
	return cmp.Or(runOf(s).Message, "the "+Kind(s.Run)+" did not finish")
}
