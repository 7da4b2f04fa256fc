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
	restart := s.RollingRestart
	if !restart.InProgress() || restart.Turn == nil || restart.Turn.Member != id {
		return false
	}
	outOfService := []tracking.State{tracking.Prepared, tracking.Restarting, tracking.Rejoining}
	return slices.Contains(outOfService, restart.Turn.State)
}

// HeldMember returns the member that the rolling restart or drain r does not accept, because its new process only fails
// its requests. That member is ready, so r blocks only the restarts and drains of others. r may be nil.
func HeldMember(r *tracking.Restart) string {
	if !r.InProgress() || !lastFailedRequests(r) {
		return ""
	}
	return r.Turn.Member
}

// lastFailedRequests reports whether the last word of the member with the turn in r is that its requests fail.
func lastFailedRequests(r *tracking.Restart) bool {
	return r.Turn != nil && r.Turn.Waiting != nil && r.Turn.Waiting.Reason == reasons.RequestsFail
}

// BlocksUpgrades reports whether upgrades have to wait for the rolling restart or drain r, which may be nil.
func BlocksUpgrades(r *tracking.Restart) bool { return r.InProgress() && HeldMember(r) == "" }

// RestartsMember reports whether a rolling restart of the members in named, or of all if that is empty, includes id.
func RestartsMember(named []string, id string) bool {
	return id != "" && (len(named) == 0 || slices.Contains(named, id))
}

// DownAfterRestart reports whether the member on which a rolling restart has failed is still out of service.
func DownAfterRestart(s *api.Status) bool {
	restart := s.RollingRestart
	failedOnMember := restart != nil && restart.Status == tracking.Failed && restart.Turn != nil
	if !failedOnMember || Working(s) {
		return false
	}

	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		if m.ID != restart.Turn.Member || m.NotServing == "" {
			return false
		}
		// An outage that began long after the restart ended has another cause.
		unrelated := m.Ill != nil && m.Ill.Sub(restart.Ended) >= LongWait
		return !unrelated
	})
}

// RestartFailed reports whether the last rolling restart has failed, rather than being cancelled, and no upgrade is
// staged or running. The status keeps reporting that, because a bad configuration may also break the next start.
func RestartFailed(s *api.Status) bool {
	restart := s.RollingRestart
	if restart == nil || restart.Status != tracking.Failed {
		return false
	}

	failed := restart.Reason != reasons.Cancelled || lastFailedRequests(restart) // a cancellation repairs no held member
	return failed && !Working(s) && !Staged(s)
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
		install += " (but a fixed one, if no-way-back.json or unreadable.json in its upgrade directory " +
			"names the new version)"
	}
	return "look at the log of " + member + "; " + install + "; start " + member +
		" if it is down; then run restart --installed" + flags
}

// CheckUpgradesEnabled is the ID of the check that fails on a server whose upgrades are off. In the preview of a
// restart, it is not run, and its title says why no upgrade is checked.
const CheckUpgradesEnabled = "upgrades-enabled"

// Packaged reports whether something else installs the binary of a member.
func Packaged(s *api.Status) bool {
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool { return m.Packaged })
}

// superseded reports whether a package has replaced the version of a finished run on any member.
func superseded(s *api.Status) bool {
	if !Finished(s) || s.Run == nil {
		return false
	}
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.Packaged && m.Expected == "" && m.Version != s.Run.To
	})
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
	restart := s.RollingRestart
	name := RestartName(restart)
	if restart.Note.Reason != "" {
		name += " (" + restart.Note.Reason + ")"
	}

	if restart.InProgress() {
		return activeRestartFinding(s, name)
	}
	return endedRestartFinding(s, name)
}

// activeRestartFinding describes the rolling restart or drain that is in progress, under the given name.
func activeRestartFinding(s *api.Status, name string) Finding {
	restart := s.RollingRestart
	finding := Finding{
		Topic:    TopicRestart,
		Severity: Info,
		Headline: "A " + name + " is " + RestartProgress(restart),
		Detail:   restart.Result,
	}

	if wait := restart.Waiting; wait != nil {
		finding.Detail = wait.Message
		// A routine wait is part of every restart. Any other wait deserves a warning once it has lasted long.
		heldUp := ReasonOf(wait.Reason).Wait != Routine && s.ObservedAt.Sub(wait.Since) >= LongWait
		switch {
		case heldUp:
			finding.Severity = Warning
			finding.Then = "The wait ends"
			finding.Deadline = wait.Until
		case wait.Reason == reasons.Staggering:
			finding.Then = "The next member gets its turn"
			finding.Deadline = wait.Until
		}
	} else if restart.Turn != nil {
		finding.Detail = describeTurn(restart, restart.Turn)
	}

	// Only a drain has a holder: the member whose absence it has reserved.
	if Holder(restart) != "" {
		addDrainDetail(s, &finding)
	}
	if HeldMember(restart) != "" {
		finding = Finding{
			Topic:    TopicRestart,
			Severity: Warning,
			Headline: "A " + name + " is held",
			Detail:   restart.Turn.Waiting.Message,
			Members:  []string{HeldMember(restart)},
		}
	}
	return finding
}

// endedRestartFinding describes how the last rolling restart or drain has ended, under the given name.
func endedRestartFinding(s *api.Status, name string) Finding {
	restart := s.RollingRestart
	finished := restart.Status == tracking.Finished
	cancelled := restart.Reason == reasons.Cancelled

	outcome := string(restart.Status) // "finished" or "failed"
	switch {
	case cancelled:
		outcome = "was cancelled"
	case finished && restart.Drain && restart.Done == 0: // a drain in which no member has restarted
		outcome = "ended"
	}

	severity := Warning
	switch {
	case finished:
		severity = OK
	case cancelled && !DownAfterRestart(s) && !lastFailedRequests(restart):
		severity = Info
	}

	detail := restart.Result
	if restart.Cut != nil {
		detail += ". Work was cut: " + CutText(restart.Cut)
	}

	return Finding{
		Topic:    TopicRestart,
		Severity: severity,
		Headline: "The last " + name + " " + outcome + " at " + formatTime(restart.Ended),
		Detail:   detail,
	}
}
