package upgradecmd

import (
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// stagedWord is what there is to remove: a rollback has no archive.
func stagedWord(s api.Status) string {
	if situation.IsRollback(s.Run) && s.Run.Archive == "" {
		return "record"
	}
	return "archive"
}

// A keep is a version that is kept from before, and who keeps it.
type keep struct {
	version string
	members []string
}

// keptPhrase says what is kept from before, and where; "" if nothing is.
func keptPhrase(s api.Status) string {
	return keptList(s, keptOn(s), " is kept", ", ", "")
}

// keptList writes a list of what is kept, with what there is to say after its
// first version, and where that is on a server alone.
func keptList(s api.Status, list []keep, say, between, where string) string {
	parts := make([]string, len(list))
	for i, k := range list {
		if !situation.Single(s) {
			where = " on " + countOf(s, k.members)
		}
		parts[i] = k.version + say + where
		say = ""
	}
	return partsOf(s, parts, between)
}

// keptOn lists what is kept from before, in the order of the members.
func keptOn(s api.Status) []keep {
	var list []keep
	for _, m := range s.Members {
		version := term.Clean(deref(m.Previous))
		if version == "" {
			continue
		}
		i := 0
		for i < len(list) && list[i].version != version {
			i++
		}
		if i == len(list) {
			list = append(list, keep{version: version})
		}
		list[i].members = append(list[i].members, term.Clean(m.ID))
	}
	return list
}
