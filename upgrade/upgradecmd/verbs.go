package upgradecmd

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// may reports whether a verb makes sense now, by the word of the server. A rollback that leads forward does not.
func may(s api.Status, verb string) bool {
	return slices.Contains(s.Actions, verb) && (verb != "rollback" || !leadsForward(s))
}

// settleLines are the commands by which an upgrade is settled: it stays, or it is
// taken back.
func settleLines(v term.View, s api.Status, indent string) []string {
	var lines []string
	switch {
	case !may(s, "commit"):
	case settles(s, "commit") != "commit":
		lines = append(lines, indent+"All to one:      "+v.Hint(settleWords(s, "commit")...))
	default:
		lines = append(lines, indent+"If all is well:  "+v.Hint("commit"))
	}
	if may(s, "rollback") {
		lines = append(lines, indent+"If not:          "+v.Hint(rollbackWords(s)...))
	}
	return lines
}

// settles is verb, or what comes before a commit where members run several versions: after
// a rollback the same again, which takes them along.
func settles(s api.Status, verb string) string {
	runs := ""
	for _, m := range s.Members {
		if !m.Healthy || m.Version == "" {
			continue
		}
		if verb == "commit" && (runs != "" && m.Version != runs || oneOfMany(s) && len(s.Versions) > 1) {
			if takesAlong(s) {
				return "rollback"
			}
			return "FILE"
		}
		runs = m.Version
	}
	return verb
}

// settleWords is the whole command for what settles returns.
func settleWords(s api.Status, verb string) []string {
	switch verb = settles(s, verb); verb {
	case "rollback":
		return rollbackWords(s)
	case "FILE":
		return againWords(s)
	}
	return []string{verb}
}

// backText says who a rollback would take back to what; "" if nobody runs the new
// version.
func backText(s api.Status) string {
	var parts []string
	way := backOf(s)
	legs := way.back
	for large(s) && len(legs) > 1 && legs[0].to == legs[1].to { // where they come from is not said
		legs[1].members = append(legs[0].members, legs[1].members...)
		legs = legs[1:]
	}
	for _, l := range legs {
		who := countOf(s, l.members) + " "
		if alone(s) {
			who = ""
		}
		parts = append(parts, who+"back to "+l.to)
	}
	text := partsOf(s, parts, ", ")
	if large(s) && text != "" && len(way.lost) > 0 { // a count does not show who is missing from it
		text += "; " + countOf(s, way.lost) + " may not keep it"
	}
	return text
}

// stagedWord is what there is to remove: a rollback has no archive.
func stagedWord(s api.Status) string {
	if isRollback(s.Run) && s.Run.Archive == "" {
		return "record"
	}
	return "archive"
}

// keptText says where the way back lies.
func keptText(s api.Status) string {
	kept := keptOn(s)
	switch {
	case len(kept) != 1 || len(kept[0].members) < len(s.Members):
		return ""
	case alone(s):
		return kept[0].version + " is kept beside the program."
	}
	return kept[0].version + " is kept beside the program on every member."
}

// A keep is a version that is kept from before, and who keeps it.
type keep struct {
	version string
	members []string
}

// keptPhrase says what is kept from before, and where; "" if nothing is.
func keptPhrase(s api.Status) string {
	return keptList(s, keptOn(s), " is kept", ", ", " beside the program")
}

// keptList writes a list of what is kept, with what there is to say after its
// first version, and where that is on a server alone.
func keptList(s api.Status, list []keep, say, between, where string) string {
	parts := make([]string, len(list))
	for i, k := range list {
		if !alone(s) {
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
