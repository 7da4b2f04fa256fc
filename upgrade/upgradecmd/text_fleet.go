package upgradecmd

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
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
