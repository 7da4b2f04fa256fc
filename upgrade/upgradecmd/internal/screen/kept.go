package screen

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// StagedWord names what the unstage command would remove, for messages: "archive", or only the "record" (the stored
// progress) of a rollback, which may have no archive.
func StagedWord(s *api.Status) string {
	if situation.IsRollback(s.Run) && s.Run.Archive == "" {
		return "record"
	}
	return "archive"
}

// A Keep is a previous version, and the members that keep it.
type Keep struct {
	Version string
	Members []string
}

// KeptPhrase returns a phrase such as "1.0.0 is kept on m1 m2" for the previous binaries that members retain for a
// rollback, or "" if there are none. It adds a caveat if an irreversible data migration (NoWayBack) prevents their use.
func KeptPhrase(s *api.Status) string {
	text := KeptList(s, KeptOn(s), " is kept", ", ", "")
	if text != "" && situation.Irreversible(s) {
		text += ", but NoWayBack rules out a rollback"
	}
	return text
}

// KeptList formats the versions that members retain for a rollback, as in "1.0.0 is kept on m1, 0.9.0 on m2". There,
// say is " is kept" and between is ", ". On a standalone server, where replaces " on" and the members' names.
func KeptList(s *api.Status, list []Keep, say, between, where string) string {
	parts := make([]string, len(list))
	for i, k := range list {
		if !situation.Single(s) {
			where = " on " + CountOf(s, k.Members)
		}
		parts[i] = k.Version + say + where
		say = ""
	}
	return PartsOf(s, parts, between)
}

// KeptOn groups the members of s by the previous version that they retain for a rollback, in order of first appearance.
func KeptOn(s *api.Status) []Keep {
	var list []Keep
	for _, m := range s.Members {
		version := term.Clean(deref(m.Previous))
		if version == "" {
			continue
		}
		i := slices.IndexFunc(list, func(k Keep) bool { return k.Version == version })
		if i < 0 {
			i = len(list)
			list = append(list, Keep{Version: version})
		}
		list[i].Members = append(list[i].Members, term.Clean(m.ID))
	}
	return list
}
