package upgradecmd

import (
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const stillOnTrial = "still on trial, and finishes that by itself: the program has to be healthy, or is put back."

// trialsText names the members that are on trial without a turn, each in a sentence with a
// space before it.
func trialsText(s api.Status) (text string) {
	var ids []string
	for _, m := range s.Members {
		switch {
		case !m.OnTrial:
		case large(s):
			ids = append(ids, term.Clean(m.ID))
		case alone(s):
			text += " It is " + stillOnTrial
		default:
			text += " " + term.Clean(m.ID) + " is " + stillOnTrial
		}
	}
	if len(ids) > 0 {
		return " " + verb(ids, "", "Each of ") + abridged(ids) + " is " + stillOnTrial
	}
	return text
}
