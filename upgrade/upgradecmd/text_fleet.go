package upgradecmd

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// halted reports whether a fleet has lost commits, and waits for an operator.
func halted(s api.Status) bool { return s.Waiting != nil && s.Waiting.Reason == reasons.CommitsLost }

// catchUpText follows the sentence that m has drifted, and says what becomes of that in a fleet.
func catchUpText(s api.Status, m api.StatusMember) string {
	switch {
	case s.Fleet == nil:
		return ""
	case slices.Contains(s.Fleet.CatchingUp, m.ID):
		return " It is catching up."
	case m.Behind != "":
		return " It has not caught up: " + strings.TrimSuffix(term.Clean(m.Behind), ".") + "."
	}
	return ""
}

// passedOverText follows the sentence that a run has finished, and names the members of a fleet that have
// not got its release since they are silent.
func passedOverText(s api.Status) string {
	var ids []string
	for _, m := range s.Members {
		if s.Fleet != nil && !m.Healthy && m.Version != s.Run.To && m.State != string(tracking.TurnFailed) {
			ids = append(ids, term.Clean(m.ID))
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return " Passed over: " + namesOf(s, ids, " ") + ", which" + verb(ids, " catches up if it comes back.", " catch up if they come back.")
}

// outdated reports whether a member of a fleet is known to be too old for the shared data.
func outdated(s api.Status, m api.StatusMember) bool {
	order, ok := version.Compare(m.Version, s.Fleet.Oldest)
	return ok && order < 0
}

// leftBehindLines say what to do about members that still serve another version after a rollback.
func leftBehindLines(v term.View, s api.Status) []string {
	if s.Fleet == nil || !isRollback(s.Run) || !leftOver(s) {
		return nil
	}
	return term.Wrap("  ", "  ", "Replace each machine that does not catch up, from an image of "+term.Clean(s.Run.To)+
		"; or install a fixed release:  "+term.Whole(v.Hint("FILE")), v.Width)
}
