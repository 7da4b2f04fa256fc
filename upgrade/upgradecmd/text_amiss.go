package upgradecmd

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// amiss says what has changed for the worse since a run has ended, a sentence for each
// member: nobody should settle on a version before that is mended.
func amiss(s api.Status) []string {
	var all []string
	for _, m := range s.Members {
		who := term.Clean(m.ID)
		if alone(s) {
			who = "the server"
		}
		switch {
		case givenUp(s, m), !m.Healthy && s.Fleet != nil && (s.Run == nil || m.Version != s.Run.To): // the latter was passed over
		case !m.Healthy && !alone(s) && m.Certificate != nil && m.Certificate.Before(time.Now()):
			all = append(all, who+" does not answer: its certificate has expired. Renew it, and restart the server there.")
		case !m.Healthy && !alone(s):
			all = append(all, who+" does not answer. See its log on that machine, and start it again there.")
		case m.AtPath == api.AtPathNone:
			all = append(all, who+" will not start again: its program is gone from its path. Put it back there.")
		case m.AtPath != "":
			all = append(all, who+" will start as another program: somebody has replaced it at its path. "+
				"Restart the server, or put back what was there.")
		}
	}
	return all
}

// amissLines show that above what settles an upgrade.
func amissLines(v term.View, s api.Status, indent string) []string {
	var lines []string
	for _, text := range firstOf(v, amiss(s)) {
		lines = append(lines, term.Wrap(indent+"But:  ", indent+"      ", text, v.Width)...)
	}
	return lines
}
