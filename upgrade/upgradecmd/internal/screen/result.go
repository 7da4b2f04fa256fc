package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// warningLines lists the warnings that members have written to the transcript, each text once.
func warningLines(v term.View, s *api.Status) (lines []string) {
	var texts []string // in order of first appearance
	membersByText := map[string][]string{}
	for _, l := range s.Transcript.Lines {
		if l.Type != "member.warning" {
			continue
		}
		if membersByText[l.Text] == nil {
			texts = append(texts, l.Text)
		}
		membersByText[l.Text] = append(membersByText[l.Text], term.Clean(l.Member))
	}

	for _, text := range texts {
		who := ""
		if !situation.Single(s) {
			who = NamesOf(s, slices.Compact(membersByText[text]), " ") + ": "
		}
		lines = append(lines, Row(v, "warn", who+term.Clean(text))...)
	}
	return lines
}

// resultLines describes how a run has ended. Success gets a green symbol only if nothing else is wrong.
func resultLines(v term.View, s *api.Status, sit situation.Situation) []string {
	// A critical problem is printed separately with the failure symbol, so the result gets only a warning symbol.
	if sit.Severity == situation.Critical {
		sit.Severity = situation.Warning
	}
	switch {
	case endedInFailure(s):
		return slices.Concat(causeLines(v, s), stateLines(v, s))
	case wasCancelled(s):
		return withSeveritySign(v, sit.Severity, "cancelled. "+RunningText(s)+".")
	case deref(s.Phase) == "untouched":
		return withSeveritySign(v, sit.Severity, "cancelled before anything was upgraded. "+RunningText(s)+".")
	}
	return withSeveritySign(v, sit.Severity, finishedText(v, s))
}

// wasCancelled reports whether the watched run was cancelled, after which s may have no run at all.
func wasCancelled(s *api.Status) bool {
	return !situation.Ended(s) || situation.Result(s) == situation.StateCancelled
}

// endedInFailure reports whether the run has neither finished nor been cancelled.
func endedInFailure(s *api.Status) bool {
	return !wasCancelled(s) && deref(s.Phase) != "untouched" && !situation.Finished(s)
}

// finishedText summarizes a finished run: its version, members and duration, and whether it is committed.
func finishedText(v term.View, s *api.Status) string {
	run := cmp.Or(s.Run, &api.StatusRun{})
	members := outcomesOf(s, run)
	text := "finished: "
	if situation.IsRollback(run) {
		if replacedNothing(s) && len(members.done) == len(s.Members) {
			return "nothing left to roll back: " + RunningText(s) + "."
		}
		text = "rolled back: "
	}

	text += reachedVersionText(s, run, members.done) + exceptionsText(s, run, members)
	if s.Leader != nil && !situation.Single(s) {
		text += ". Leader: " + NamesOf(s, []string{term.Clean(s.Leader.Member)}, "")
	}
	return text + "." + commitText(v, s, run)
}

// replacedNothing reports whether the finished run has skipped all members, and none of them because of a failure.
func replacedNothing(s *api.Status) bool {
	allSkipped := s.Progress.Total > 0 && s.Progress.Skipped == s.Progress.Total
	return allSkipped && len(situation.Tolerated(s)) == 0 // a tolerated failure counts as skipped, too
}

// reachedVersionText says that the version of the finished run is running on the members done, and how long that took.
func reachedVersionText(s *api.Status, run *api.StatusRun, done []string) string {
	version := Product(s) + " " + VersionText(run.To)
	where := ""
	if !situation.Single(s) && len(done) > 0 {
		where = " on " + CountOf(s, done)
	}

	switch {
	case replacedNothing(s):
		return version + " was already running" + where + "; nothing was replaced"
	case run.StartedAt != nil && run.FinishedAt != nil:
		return version + where + " in " + term.SpanText(run.FinishedAt.Sub(*run.StartedAt)) + outageSuffix(s)
	}
	return version + where
}

// outageSuffix says for how long the restart has made a standalone server unreachable, or returns "".
func outageSuffix(s *api.Status) string {
	if !situation.Single(s) || len(s.Members) != 1 {
		return ""
	}

	away := time.Duration(s.Members[0].Away * float64(time.Second))
	switch {
	case away < time.Millisecond:
		return ""
	case away < time.Second:
		return " (" + away.Round(time.Millisecond).String() + " unreachable)"
	}
	return " (" + away.Round(100*time.Millisecond).String() + " unreachable)"
}

// exceptionsText continues the summary of a finished run with the members that it has left out, or returns "".
func exceptionsText(s *api.Status, run *api.StatusRun, members outcomes) string {
	text := ""
	if len(run.Forgotten) > 0 {
		text += ", without " + NamesOf(s, Cleaned(run.Forgotten), " ")
	}
	if tolerated := len(situation.Tolerated(s)); tolerated > 0 {
		text += fmt.Sprintf(", but %d failed", tolerated)
	}
	if len(members.skipped) > 0 {
		text += ". Skipped, will catch up automatically: " + NamesOf(s, members.skipped, " ")
	}
	if len(members.behind) > 0 {
		text += ". Not upgraded: " + NamesOf(s, members.behind, " ")
	}
	return text
}

// outcomes sorts the members of a finished run by what became of them.
type outcomes struct {
	done    []string // healthy and on the target
	skipped []string // unhealthy members of a fleet, on another version
	behind  []string // healthy members of a fleet, on another version after an upgrade
}

// outcomesOf sorts the members of the finished run. It omits those that were excluded or have failed.
func outcomesOf(s *api.Status, run *api.StatusRun) outcomes {
	var members outcomes
	for _, m := range s.Members {
		if situation.Excluded(s, &m) || m.State == string(tracking.TurnFailed) {
			continue
		}

		id := term.Clean(m.ID)
		lagsInFleet := s.Fleet != nil && m.Version != run.To
		switch {
		case m.Healthy && !situation.OffTarget(s, &m):
			members.done = append(members.done, id)
		case lagsInFleet && !m.Healthy:
			members.skipped = append(members.skipped, id)
		case lagsInFleet && !situation.IsRollback(run):
			members.behind = append(members.behind, id)
		}
	}
	return members
}

// commitText returns a sentence, after a space, on whether the finished run is committed or its previous binaries are
// kept. It returns "" if neither applies.
func commitText(v term.View, s *api.Status, run *api.StatusRun) string {
	if run.CommittedAt != nil {
		return " Committed" + ByWhom(run.CommittedBy) + " at " + v.Clock(*run.CommittedAt) +
			"; rollback is no longer possible."
	}

	kept := KeptPhrase(s)
	switch {
	case kept == "":
		return ""
	case slices.Equal(s.Actions, []string{"unstage"}): // this server cannot commit
		return " " + kept + "."
	}
	return " Not committed: " + kept + "."
}

// MemberIDs joins the IDs of members for use in a message. If the cluster in s is large, it only counts them.
func MemberIDs(s *api.Status, members []api.StatusMember) string {
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = term.Clean(m.ID)
	}
	return CountOf(s, ids)
}

// causeLines says why a run has failed, and on which members.
func causeLines(v term.View, s *api.Status) []string {
	summary := failureSummary(v, s)
	lines := term.Wrap(v.Sign(false, "failed: "), "  ", summary, v.Width)
	if !v.Brief {
		lines = append(lines, memberErrorLines(v, s, summary)...)
	}
	if failed := failedIDs(s); len(failed) > 1 {
		lines = append(lines, Row(v, "failed", NamesOf(s, failed, " "))...)
	}
	const all = true
	return append(lines, outputLines(v, s, all)...)
}

// stateLines says which versions run after a failure.
func stateLines(v term.View, s *api.Status) []string {
	return Row(v, "now", RunningText(s))
}

// failureSummary states the cause of a failed run, and how many members of a cluster still serve.
func failureSummary(v term.View, s *api.Status) string {
	text := ServerText(v, situation.Failure(s))
	if s.Run != nil && deref(s.Run.Reason) != "" {
		text += " (" + term.Clean(*s.Run.Reason) + ")"
	}
	text += "."

	if !situation.Single(s) {
		text += " " + situation.CountServing(s).String() + "."
	}
	return text
}

// memberErrorLines returns a row for the error of each failed member, unless summary already quotes it.
func memberErrorLines(v term.View, s *api.Status, summary string) (lines []string) {
	for _, m := range s.Members {
		if m.State != string(tracking.TurnFailed) || !endedInFailure(s) {
			continue
		}
		if message := term.Clean(deref(m.Message)); !strings.Contains(summary, message) {
			lines = append(lines, Row(v, "error", term.Clean(m.ID)+": "+message)...)
		}
	}
	return lines
}

// outputLines shows the last output of the failed binary, from one member that reports it. Lines are not
// wrapped, so that they can be copied and searched for. Unless all is set, it has an excerpt.
func outputLines(v term.View, s *api.Status, all bool) []string {
	var shown *api.StatusMember
	for i, m := range s.Members {
		if len(m.Output) == 0 {
			continue
		}
		// Prefer the member at which the run has failed.
		failedTheRun := s.Run != nil && m.ID == deref(s.Run.FailedMember)
		if shown == nil || failedTheRun {
			shown = &s.Members[i]
		}
	}
	if shown == nil {
		return nil
	}

	output := shown.Output
	if failedByCanary(s) {
		output = withoutVerdict(output, s.Analysis.Evidence.Text)
	}
	if len(output) == 0 {
		return nil
	}
	heading := "  output of the failed binary on " + term.Clean(shown.ID) + ":"
	if situation.FromJournal(s) {
		heading = lastOutputHeading
	}
	lines := QuotedOutput(output)
	if !all {
		lines = excerpt(lines, v.Width)
	}
	return append([]string{heading}, lines...)
}

// excerpt keeps both ends of lines, and of each line. A panic has its cause at the start, and a log at the end.
func excerpt(lines []string, width int) []string {
	const keep = 2
	if len(lines) > 2*keep+1 {
		lines = slices.Replace(lines, keep, len(lines)-keep, "    | ...")
	}
	for i := range lines {
		lines[i] = term.CutMiddle(lines[i], 2*width)
	}
	return lines
}

// QuotedOutput formats the output of a binary, to follow a heading.
func QuotedOutput(output []string) (lines []string) {
	for _, line := range output {
		lines = append(lines, "    | "+term.Clean(line))
	}
	return lines
}

// outputPlain returns the last output of each member's failed binary as key=value lines.
func outputPlain(s *api.Status) (lines []string) {
	for _, m := range s.Members {
		for _, line := range m.Output {
			lines = append(lines, "output member="+term.Clean(m.ID)+" text="+term.Quote(line))
		}
	}
	return lines
}
