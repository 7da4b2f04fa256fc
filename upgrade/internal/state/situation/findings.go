package situation

import (
	"cmp"
	"fmt"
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
)

// maxCacheAge is how long a cache may hold the feed without a warning: the default time between two polls.
const maxCacheAge = time.Hour

// findings returns the messages that the status shows to an operator about the run, the members, the release and
// automatic updates. The caller adds the one about too few serving members. Among those of equal severity, the more
// important comes first.
func (m *moment) findings() (all []Finding) {
	add := func(topic string, severity Severity, headline, detail string) {
		all = append(all, Finding{Topic: topic, Severity: severity, Headline: headline, Detail: detail})
	}
	feed := cmp.Or(m.Feed, &api.StatusFeed{})
	if feed.Withdrawn != "" {
		add(TopicRelease, Critical, "A withdrawn release is running", feed.Withdrawn)
	}
	if version := lostRollback(&m.Status); version != "" && !Halted(&m.Status) {
		add(TopicRelease, Warning, "The database has lost the rollback of "+version,
			"No member catches up to "+Target(&m.Status)+" until you repeat it")
	}
	all = slices.Concat(all, []Finding{m.runFinding()}, m.memberFindings(), m.canaryFindings())
	if w := m.Waiting; w != nil && !Working(&m.Status) {
		add(TopicRun, Warning, "Upgrades are blocked, and need manual intervention", w.Message)
	}
	if m.Run != nil && m.Run.Cut != nil && m.Run.CommittedAt == nil && !Idle(m.Status) {
		c := *m.Run.Cut
		if Large(&m.Status) { // the history has more
			c.Lines = c.Lines[:min(len(c.Lines), 1)]
		}
		add(TopicCut, Warning, "Work was cut", CutText(&c))
	}
	if why := m.unusableArchive(); why != "" && !Idle(m.Status) && !Finished(&m.Status) && !Working(&m.Status) {
		add(TopicRelease, Warning, "The archive of "+m.Run.To+" can no longer be installed", why)
	}
	if to := Target(&m.Status); Withdrawal(&m.Status, to) != "" {
		add(TopicRelease, Info, "The rollback target, "+to+", was withdrawn", Withdrawal(&m.Status, to))
	}
	if m.Disabled != "" {
		add(TopicRelease, Info, "Upgrades are disabled on "+m.ObservedBy, m.Disabled)
	}
	if m.Stale {
		add(TopicStale, Warning, "This status may be outdated",
			"The cluster did not respond, so "+m.ObservedBy+" reports its own copy")
	}
	trouble := cmp.Or(feed.Problem, cmp.Or(feed.Download, &api.FeedDownload{}).Failed)
	trouble = cmp.Or(trouble, FeedBlocked(*feed))
	if trouble != nil {
		severity := Warning
		if trouble.Reason == reasons.FeedUnreachable && m.now.Sub(trouble.Since) < 6*time.Hour { // as in the alert
			severity = Info
		}
		add(TopicFeed, severity, "Updates from the feed are blocked: "+trouble.Message, trouble.Do)
	}
	if w := feed.Waiting; w != nil && w.Reason == reasons.TriedBefore {
		add(TopicFeed, Warning, "A release is held back: "+w.Message, w.Do)
	}
	if feed.CacheAge > maxCacheAge {
		const detail = "A cache had held it for %d minutes. Have its host serve it with Cache-Control: no-cache"
		add(TopicRelease, Warning, "The feed may be outdated, and hide a withdrawal",
			fmt.Sprintf(detail, feed.CacheAge/time.Minute))
	}
	if d := feed.Download; d != nil && d.Warning != "" && Staged(&m.Status) && m.Run != nil && m.Run.ID == d.Run {
		add(TopicRelease, Warning, "Check the staged release before you start it", d.Warning)
	}
	if m.RollingRestart.InProgress() {
		all = slices.Insert(all, 0, RestartFinding(&m.Status))
	} else if m.RollingRestart != nil && !Working(&m.Status) {
		all = append(all, RestartFinding(&m.Status))
	}
	return all
}

// CutText lists on one line the requests and jobs that restarts interrupted.
func CutText(c *tracking.CutWork) string {
	var parts []string
	for _, l := range c.Lines {
		parts = append(parts, l.Member+": "+l.Text)
	}
	if more := c.Total - len(c.Lines); more > 0 {
		parts = append(parts, fmt.Sprintf("And %d more", more))
	}
	return strings.Join(parts, ". ")
}

// FeedBlocked returns what automatic updates are waiting for if it needs manual intervention, and otherwise nil.
func FeedBlocked(f api.StatusFeed) *tracking.Waiting {
	if f.Waiting == nil || ReasonOf(f.Waiting.Reason).Wait != ManualFeed {
		return nil
	}
	return f.Waiting
}

// unusableArchive returns why no run can start with the archive on record; "" if one can.
func (m *moment) unusableArchive() string {
	switch who := ids(&m.Status, distrusts); {
	case m.Run == nil || IsRollback(m.Run):
	case Expired(&m.Status):
		return "It expired on " + m.Run.Expires.UTC().Format("2006-01-02 15:04 UTC")
	case Withdrawal(&m.Status, m.Run.To) != "":
		return "It was withdrawn: " + Withdrawal(&m.Status, m.Run.To)
	case len(who) > 0 && Staged(&m.Status):
		return "It is not trusted by " + names(who)
	}
	return ""
}

// memberFindings merges identical problems of several members into one finding each. In a large cluster, it merges all
// problems of the same kind and severity.
func (m *moment) memberFindings() (all []Finding) {
	index := map[[3]string]int{}
	for _, t := range m.troubles {
		key := [3]string{t.Topic + string(t.Severity), t.Headline, t.Detail}
		if t.Topic == Failed && is(&m.Status, tracking.Failed) { // the finding about the run covers this
			continue
		} else if Large(&m.Status) {
			key[1] = ""
			key[2] = ""
		}
		if _, seen := index[key]; !seen {
			index[key], all = len(all), append(all, t.Finding)
		}
		all[index[key]].Members = append(all[index[key]].Members, t.Member.ID)
	}
	for i, f := range all {
		all[i].Headline, all[i].Members = m.subject(f.Members[0])+" "+f.Headline, f.Members[:min(len(f.Members), 50)]
		if len(f.Members) > 1 {
			all[i].Headline += " (also " + names(f.Members[1:]) + ")"
		}
	}
	return all
}

// subject returns the name of the member id in a headline, which is "The server" if it is standalone.
func (m *moment) subject(id string) string {
	if Single(&m.Status) && m.Fleet == nil {
		return "The server"
	}
	return id
}

// runFinding returns the finding that describes the state of the current run, or that there is none.
func (m *moment) runFinding() Finding {
	s := m.Status
	run := cmp.Or(m.Run, &api.StatusRun{})
	to := cmp.Or(run.To, "the new release")
	versions := m.versions()
	title := "The " + Kind(run) + " to " + to
	f := Finding{Topic: TopicRun, Severity: Info}
	w := s.Waiting
	switch {
	case run.GoesBack != nil:
		f.Headline = "Cancelling the upgrade, then rolling back to " + run.GoesBack.To
	case Cancelling(&s):
		f.Headline = title + " is being cancelled"
	case (Idle(s) || superseded(&s)) && len(versions) > 1:
		f.Severity, f.Headline, f.Detail = Warning, "The members run different versions", names(versions)
	case Idle(s), superseded(&s):
		f.Severity = OK
		f.Headline = "No upgrade is in progress"
	case is(&s, tracking.Staging):
		f.Headline = "Copying " + to + " to the members"
	case Staged(&s):
		f.Headline = title + " is staged"
		f.Detail = "Nothing has been changed yet"
		if run.Unsigned {
			f.Severity = Warning
			f.Detail = "The release is not signed"
		}
	case Working(&s) && s.Paused != nil:
		f.Severity, f.Headline = Warning, strings.TrimSuffix("Paused by "+s.Paused.By, " by ")
	case Working(&s) && NeedsIntervention(&s):
		f.Severity = Warning
		f.Headline = title + " needs manual intervention"
		f.Detail = w.Message
		f.Then = "The wait times out"
		f.Deadline = w.Until
	case Working(&s):
		f.Headline = title + " is in progress"
		if w != nil {
			f.Detail = w.Message
		} else if busy := InFlightIDs(&s); len(busy) > 0 && !Single(&s) {
			f.Detail = "Now working on " + names(busy)
		}
	case Result(&s) == StateCancelled:
		f.Severity = Warning
		f.Headline = title + " was cancelled"
	case Finished(&s):
		f.Severity = OK
		f.Headline = title + " has finished"
		if run.CommittedAt != nil {
			f.Detail = "It is committed; rollback is no longer possible"
		} else if Allows(&s, "rollback") && Target(&s) != "" {
			f.Detail = Target(&s) + " is kept for a rollback until you commit"
		}
	default:
		f.Severity, f.Headline, f.Detail = Critical, title+" has failed", Failure(&s)
		if id := value(run.FailedMember); id != "" && !Single(&s) {
			f.Headline += " on " + id
			if Rollout(&s).Waves != "" && s.Waves.Current == 1 {
				f.Headline += ", a canary"
			}
		}
		if ReasonOf(value(run.Reason)).Contained {
			f.Severity = Warning
		}
	}
	return f
}

// versions returns the sorted, distinct versions of the members that respond.
func (m *moment) versions() (all []string) {
	for _, member := range m.Members {
		if member.Healthy && member.Version != "" {
			all = append(all, member.Version)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
