package upgradecmd

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A rollbackPreview describes what a rollback would do to each member.
type rollbackPreview struct {
	to         string // the target version; "" if there is none
	moves      []move
	onTarget   []string // members that already run the target
	noPrevious []string // members that are not known to have the previous binary
}

// A move is a group of members that roll back from the same version to the same version.
type move struct {
	from, to string
	members  []string
}

// fields returns the JSON output for m.
func (m move) fields() map[string]any {
	return map[string]any{"from": m.from, "to": m.to, "members": m.members}
}

// previewRollback groups the members of s for the confirmation prompt of a rollback: those that would change version,
// those that already run the target, and those not known to have its binary.
func previewRollback(s *api.Status) rollbackPreview {
	preview := rollbackPreview{to: term.Clean(situation.Target(s))}
	rollsBack := screen.SetOf(s.Rollback.Members)

	for _, member := range s.Members {
		if situation.Excluded(s, &member) {
			continue
		}
		id := term.Clean(member.ID)
		running := screen.VersionOf(&member)

		switch {
		case rollsBack[member.ID] && preview.to != "":
			preview.moves = addMove(s, preview.moves, id, running, preview.to)
		case member.Version != "" && running == preview.to:
			preview.onTarget = append(preview.onTarget, id)
		default:
			preview.noPrevious = append(preview.noPrevious, id)
		}
	}
	return preview
}

// addMove adds the member id of the cluster s to a group in moves that has its versions, or else to a new group.
func addMove(s *api.Status, moves []move, id, from, to string) []move {
	matches := func(m move) bool { return m.from == from && m.to == to }

	// A small cluster keeps the members' order, so only the last group may grow. A large one is grouped by versions.
	group := len(moves) - 1
	if situation.Large(s) {
		group = slices.IndexFunc(moves, matches)
	}

	if group >= 0 && matches(moves[group]) {
		moves[group].members = append(moves[group].members, id)
		return moves
	}
	return append(moves, move{from: from, to: to, members: []string{id}})
}

// text describes the rollback for the confirmation prompt, as a list of paragraphs.
func (p rollbackPreview) text(s *api.Status) []string {
	if situation.Large(s) {
		return []string{p.summary(s)}
	}

	var sentences []string
	for _, group := range p.moves {
		who := screen.AndList(group.members)
		if situation.Single(s) {
			who = "the server"
		}
		sentences = append(sentences, "This rolls "+who+" from "+group.from+" back to "+group.to+".")
	}

	if p.undoesLastRollback(s) {
		sentences = append(sentences, "That undoes the last rollback.")
	}

	if len(p.onTarget) > 0 {
		runs := screen.Verb(p.onTarget, " runs ", " run ")
		sentences = append(sentences, screen.AndList(p.onTarget)+runs+p.to+" already.")
	}

	sentences = append(sentences, p.leftBehind(s)...)
	return []string{strings.Join(sentences, " ")}
}

// undoesLastRollback reports whether the last run in s was a rollback, and p leaves the version that it restored.
func (p rollbackPreview) undoesLastRollback(s *api.Status) bool {
	followsRollback := situation.Idle(*s) && situation.IsRollback(s.Run)
	return followsRollback && len(p.moves) > 0 && p.moves[0].from == term.Clean(s.Run.To)
}

// leftBehind returns sentences about the members of s that cannot roll back, or may be unable to.
func (p rollbackPreview) leftBehind(s *api.Status) []string {
	var sentences []string
	for _, member := range s.Members {
		id := term.Clean(member.ID)
		switch {
		case slices.Contains(s.Rollback.Cannot, member.ID):
			running := screen.VersionOf(&member)
			sentences = append(sentences, id+" cannot roll back to "+p.to+", and stays on "+running+".")
		case slices.Contains(p.noPrevious, id):
			sentences = append(sentences, id+" has not reported its version.")
		}
	}
	return sentences
}

// summary describes the rollback of a large cluster, with counts instead of names.
func (p rollbackPreview) summary(s *api.Status) string {
	var moves []string
	for _, group := range p.moves {
		moves = append(moves, screen.CountOf(s, group.members)+" from "+group.from+" back to "+group.to)
	}

	var sentences []string
	if len(moves) > 0 {
		sentences = append(sentences, "This rolls "+screen.PartsOf(s, moves, ", ")+".")
	}
	if len(p.onTarget) > 0 {
		runs := screen.Verb(p.onTarget, " runs ", " run ")
		sentences = append(sentences, screen.CountOf(s, p.onTarget)+runs+p.to+" already.")
	}
	if len(p.noPrevious) > 0 {
		sentences = append(sentences, screen.Abridged(p.noPrevious)+screen.Verb(p.noPrevious, " is", " are")+
			" not known to keep "+p.to+", and cannot roll back.")
	}
	return strings.Join(sentences, " ")
}

// movesText describes on one line which members roll back from and to which versions.
func movesText(s *api.Status, moves []move) string {
	parts := make([]string, len(moves))
	for i, group := range moves {
		parts[i] = "from " + group.from + " to " + group.to
		if !situation.Single(s) {
			parts[i] += " on " + screen.CountOf(s, group.members)
		}
	}
	return screen.PartsOf(s, parts, ", ")
}
