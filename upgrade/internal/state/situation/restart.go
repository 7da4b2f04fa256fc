package situation

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// inRestart reports whether a rolling restart has taken a member out of service.
func inRestart(s *api.Status, id string) bool {
	r := s.RollingRestart
	out := []tracking.State{tracking.Prepared, tracking.Restarting, tracking.Rejoining}
	return r.InProgress() && r.Turn != nil && r.Turn.Member == id && slices.Contains(out, r.Turn.State)
}

// DownAfterRestart reports whether the member on which a rolling restart has failed is still out of service. An outage
// that began (Ill) long after the restart ended is considered unrelated.
func DownAfterRestart(s *api.Status) bool {
	r := s.RollingRestart
	return r != nil && r.Status == tracking.Failed && r.Turn != nil && !Working(s) &&
		slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
			return m.ID == r.Turn.Member && NotServing(s, &m) != "" && (m.Ill == nil || m.Ill.Sub(r.Ended) < LongWait)
		})
}

// RestartFailed reports whether the last rolling restart has failed, rather than being cancelled, and no upgrade is
// staged or running. The status keeps reporting that, because a bad configuration may also break the next start.
func RestartFailed(s *api.Status) bool {
	r := s.RollingRestart
	return r != nil && r.Status == tracking.Failed && r.Reason != reasons.Cancelled && !Working(s) && !Staged(s)
}

// RestartSucceeded reports whether r, which may be nil, has finished without a cancellation, so that the commands that
// wait for it may continue.
func RestartSucceeded(r *tracking.Restart) bool {
	return r != nil && r.Status == tracking.Finished && r.Wish != tracking.Cancel
}

// NextSeries returns tracking.Restart.Series for the restart id, which follows last. last may be nil.
func NextSeries(last *tracking.Restart, id string) string {
	if RestartSucceeded(last) {
		return cmp.Or(last.Series, last.ID)
	}
	return id
}

// PackageAdvice returns what to do after an installed file has failed to replace the version from on member. barred
// means that older versions cannot use the data. certain is false if that member could not report whether they can.
func PackageAdvice(member, from string, barred, certain bool) string {
	install := "reinstall the previous package (" + from + ") in place of that file"
	flags := " --allow-downgrade"
	switch {
	case barred:
		install = "older versions cannot use the data any more, so install a fixed package"
		flags = ""
	case !certain:
		install += " (but a fixed one, if no-way-back.json or unreadable.json in its upgrade directory names the new version)"
	}
	return "look at the log of " + member + "; " + install + "; start " + member +
		" if it is down; then run restart --installed" + flags
}

// Packaged reports whether something else installs the binary of a member.
func Packaged(s *api.Status) bool {
	return len(ids(s, func(m api.StatusMember) bool { return m.Packaged })) > 0
}

// superseded reports whether a package has replaced the version of a finished run on any member.
func superseded(s *api.Status) bool {
	return Finished(s) && s.Run != nil &&
		len(ids(s, func(m api.StatusMember) bool { return m.Packaged && m.Expected == "" && m.Version != s.Run.To })) > 0
}

// awaitsRestart reports whether a packaged member does not run its installed file.
func awaitsRestart(m api.StatusMember) bool { return m.Packaged && m.AtPath == api.AtPathOther }

// RestartProgress describes the progress of the running rolling restart r.
func RestartProgress(r *tracking.Restart) string {
	if r.Drain {
		return drainProgress(r)
	}
	state := "in progress"
	if r.Wish == tracking.Cancel {
		state = "being cancelled"
	}
	return fmt.Sprintf("%s, %d of %d done", state, r.Done, r.Total)
}

// RestartFinding describes s.RollingRestart, which must not be nil.
func RestartFinding(s *api.Status) Finding {
	r := s.RollingRestart
	f, name := Finding{Topic: TopicRestart, Severity: Info, Detail: r.Result}, RestartName(r)
	if r.Note.Reason != "" {
		name += " (" + r.Note.Reason + ")"
	}
	if r.InProgress() {
		f.Headline = "A " + name + " is " + RestartProgress(r)
		if w := r.Waiting; w != nil {
			f.Detail = w.Message
			if w.Reason == reasons.Staggering {
				f.Then = "The next member gets its turn"
				f.Deadline = w.Until
			}
			if ReasonOf(w.Reason).Wait != Routine && s.ObservedAt.Sub(w.Since) >= LongWait {
				f.Severity = Warning
				f.Then = "The wait ends"
				f.Deadline = w.Until
			}
		} else if t := r.Turn; t != nil {
			f.Detail = describeTurn(r, t)
		}
		if Holder(r) != "" {
			addDrainDetail(s, &f)
		}
		return f
	}
	outcome := string(r.Status)
	if r.Reason == reasons.Cancelled {
		outcome = "was cancelled"
	} else if r.Drain && r.Status == tracking.Finished && r.Done == 0 {
		outcome = "ended"
	}
	f.Headline = "The last " + name + " " + outcome + " at " + r.Ended.UTC().Format("2006-01-02 15:04 UTC")
	if r.Cut != nil {
		f.Detail += ". Work was cut: " + CutText(r.Cut)
	}
	if r.Status == tracking.Finished {
		f.Severity = OK
	} else if r.Reason != reasons.Cancelled || DownAfterRestart(s) {
		f.Severity = Warning
	}
	return f
}
