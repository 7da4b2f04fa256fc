package screen

import (
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// cutOffText returns the status screen of a member that cannot reach the record. It has no result and no progress,
// because the run may have moved on.
func cutOffText(v term.View, s *api.Status, sit situation.Situation) []string {
	lines := append(FindingLines(v, sit), "")
	if s.Waiting.Reason != reasons.NoQuorum {
		lines = append(lines, labelled(v, "Cause", ServerText(v, s.Waiting.Message))...)
		lines = append(lines, "")
	}

	var table term.Table
	table.Add("MEMBER", "VERSION", "STATE")
	for _, m := range s.Members {
		// A fleet member cannot ask the others, so it knows only its own state.
		onlySelf := v.Brief || s.Fleet != nil
		if onlySelf && m.ID != s.ObservedBy {
			continue
		}
		table.Add(term.Clean(m.ID), VersionOf(&m), contactText(&m))
	}
	return slices.Concat(lines, table.Lines(), []string{""}, StepLines(v, s, sit.Next))
}

// contactText describes whether m has answered, or why it has not.
func contactText(m *api.StatusMember) string {
	switch {
	case m.Healthy:
		return "responding"
	case m.Silent != "":
		return "not responding: " + term.Clean(m.Silent)
	}
	return "not responding"
}

// cutOffOutageText returns the message for a watch whose outage o is a lost quorum or database, and otherwise "".
func cutOffOutageText(o Outage) string {
	var refusal *api.Refusal
	switch {
	case !errors.As(o.Err, &refusal):
		return ""
	case refusal.Reason == reasons.NoQuorum:
		return term.Clean(refusal.Message) + "; the " + o.Run + " waits until you " + term.Clean(refusal.Remedy)
	case refusal.Reason == reasons.RecordUnavailable && o.NoDatabase:
		return term.OneLine(refusal.Message) + "; the " + o.Run + " waits: " + term.Clean(refusal.Remedy)
	}
	return ""
}
