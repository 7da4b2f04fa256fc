package upgradecmd

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// expected is the version that the last run left, if m runs another one; "" otherwise. For a
// server with an earlier version that is known only while the finished run is on record.
func expected(s api.Status, m api.StatusMember) string {
	if s.Rollback == nil && s.Status == string(tracking.Finished) && m.Healthy && isElsewhere(s, m) {
		return s.Run.To
	}
	return m.Expected
}

func drifts(s api.Status) bool {
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool { return expected(s, m) != "" })
}

// driftText has a sentence for each member that runs another version than the last run left.
func driftText(s api.Status) []string {
	var all []string
	for _, m := range s.Members {
		who := term.Clean(m.ID)
		if alone(s) && !oneOfMany(s) {
			who = "the server"
		}
		if version := expected(s, m); version != "" {
			all = append(all, who+" runs "+versionOf(m)+", another version than the last run left ("+term.Clean(version)+")."+catchUpText(s, m))
		}
	}
	return all
}

// driftLines show that where no finished run is on the screen to say it.
func driftLines(v term.View, s api.Status) []string {
	var lines []string
	for _, text := range firstOf(v, driftText(s)) {
		lines = append(lines, term.Wrap(v.Sign(false, "drift: "), "  ", text, v.Width)...)
	}
	return lines
}
