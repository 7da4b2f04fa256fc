package upgradecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// endingText ends a watch: how the run has ended, what is wrong, and what to do next.
func endingText(v term.View, s api.Status) []string {
	sit := situation.Of(s, s.ObservedAt)
	return slices.Concat(resultLines(v, s, sit), findingLines(v, sit), dataLines(v, s), stepLines(v, s, sit.Next))
}

// resultLines say how a run has ended. Success has a green sign only if nothing else is wrong.
func resultLines(v term.View, s api.Status, sit situation.Situation) []string {
	if sit.Severity == situation.Critical { // the cross belongs to that finding
		sit.Severity = situation.Warning
	}
	switch {
	case !situation.Ended(s), situation.Result(s) == situation.StateCancelled:
		return signed(v, sit.Severity, "cancelled. "+runningText(s)+".")
	case deref(s.Phase) == "untouched":
		return signed(v, sit.Severity, "cancelled before anything was upgraded. "+runningText(s)+".")
	case situation.Finished(s):
		return signed(v, sit.Severity, finishedText(v, s))
	}
	return failedLines(v, s)
}

func finishedText(v term.View, s api.Status) string {
	run, text := cmp.Or(s.Run, &api.StatusRun{}), "finished: "
	var done, skipped []string
	for _, m := range s.Members {
		switch {
		case situation.Excluded(s, m), m.State == string(tracking.TurnFailed):
		case m.Healthy && !situation.OffTarget(s, m):
			done = append(done, term.Clean(m.ID))
		case !m.Healthy && s.Fleet != nil && m.Version != run.To:
			skipped = append(skipped, term.Clean(m.ID))
		}
	}
	unchanged := s.Progress.Total > 0 && s.Progress.Skipped == s.Progress.Total && len(situation.Tolerated(s)) == 0
	if situation.IsRollback(run) {
		if text = "rolled back: "; unchanged && len(done) == len(s.Members) {
			return "nothing left to roll back: " + runningText(s) + "."
		}
	}
	add := func(when bool, more string) {
		if when {
			text += more
		}
	}
	text += product(s) + " " + versionText(run.To)
	add(unchanged, " was already running")
	add(!situation.Single(s) && len(done) > 0, " on "+countOf(s, done))
	add(unchanged, "; nothing was replaced")
	if run.StartedAt != nil && run.FinishedAt != nil && !unchanged {
		text += " in " + term.TookText(run.FinishedAt.Sub(*run.StartedAt))
	}
	add(len(run.Forgotten) > 0, ", without "+namesOf(s, cleaned(run.Forgotten), " "))
	add(len(situation.Tolerated(s)) > 0, fmt.Sprintf(", but %d failed", len(situation.Tolerated(s))))
	add(len(skipped) > 0, ". Skipped, to catch up later: "+namesOf(s, skipped, " "))
	if s.Leader != nil && !situation.Single(s) {
		text += ". Leader: " + namesOf(s, []string{term.Clean(s.Leader.Member)}, "")
	}
	if run.CommittedAt != nil {
		return text + ". Committed" + byWhom(run.CommittedBy) + " at " + v.Clock(*run.CommittedAt) +
			"; rollback is no longer possible."
	}
	add(keptPhrase(s) != "", ". Not committed: "+keptPhrase(s))
	return text + "."
}

// memberIDs names some members of s, or counts them.
func memberIDs(s api.Status, members []api.StatusMember) string {
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = term.Clean(m.ID)
	}
	return countOf(s, ids)
}

func failedLines(v term.View, s api.Status) []string {
	text := serverText(v, situation.Failure(s))
	if s.Run != nil && deref(s.Run.Reason) != "" {
		text += " (" + term.Clean(*s.Run.Reason) + ")"
	}
	count := situation.CountServing(s)
	if text += "."; !situation.Single(s) {
		text += " " + count.String() + "."
	} else if count.Count == 1 {
		text += " The server is up."
	}
	lines := term.Wrap(v.Sign(false, "failed: "), "  ", text, v.Width)
	for _, m := range s.Members {
		message := term.Clean(deref(m.Message))
		if !v.Brief && m.State == string(tracking.TurnFailed) && !strings.Contains(text, message) {
			lines = append(lines, row(v, "error", term.Clean(m.ID)+": "+message)...)
		}
	}
	if failed := failedIDs(s); len(failed) > 1 {
		lines = append(lines, row(v, "failed", namesOf(s, failed, " "))...)
	}
	return slices.Concat(lines, outputLines(s), row(v, "now", runningText(s)))
}
