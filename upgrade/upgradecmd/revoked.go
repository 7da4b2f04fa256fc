package upgradecmd

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// revokedText warns of a rollback to a release whose key has been taken out since; "" if
// there is none. A rollback asks for no signature, and may be the only way to have service.
func revokedText(s api.Status) string {
	to := target(s)
	var versions, keys, members []string
	add := func(list *[]string, text string) {
		if text = term.Clean(text); !slices.Contains(*list, text) {
			*list = append(*list, text)
		}
	}
	for _, m := range s.Members {
		version := deref(m.Previous)
		if len(m.Revoked) == 0 || version == "" || to != "" && version != to || givenUp(s, m) {
			continue
		}
		add(&versions, version)
		members = append(members, term.Clean(m.ID))
		for _, key := range m.Revoked {
			add(&keys, key)
		}
	}
	if len(keys) == 0 {
		return ""
	}
	who := countOf(s, members) + verb(members, " does", " do")
	if alone(s) {
		who = "this server does"
	}
	return "Warning: " + strings.Join(versions, ", ") + " was signed by " + strings.Join(keys, ", ") + ", which " + who +
		" not trust any more. If that key was stolen, go back only where nothing else gives you service."
}

// sayRevoked tells it to who has answered all questions with yes.
func (s *session) sayRevoked(before api.Status) {
	if text := revokedText(before); text != "" && s.yes {
		s.stay(func(v term.View) []string { return term.Wrap("", "  ", v.Yellow(text), v.Width) })
	}
}
