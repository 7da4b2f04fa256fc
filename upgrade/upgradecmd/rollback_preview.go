package upgradecmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A rollbackPreview describes what a rollback would do to each member.
type rollbackPreview struct {
	to         string // the target version; "" if the server does not report it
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

	// The server lists the members that would roll back, unless its library version is too old.
	var rollsBack map[string]bool
	if s.Rollback != nil {
		rollsBack = screen.SetOf(s.Rollback.Members)
	}

	for _, member := range s.Members {
		if situation.Excluded(s, &member) {
			continue
		}
		id := term.Clean(member.ID)
		running := screen.VersionOf(&member)
		destination, onTarget := rollbackDestination(s, &member, preview.to, rollsBack)

		switch {
		case onTarget && member.Version != "": // the member is known to run the target already
			preview.onTarget = append(preview.onTarget, id)
		case destination == "": // the member is not known to have a binary to roll back to
			preview.noPrevious = append(preview.noPrevious, id)
		default: // the member would change version
			preview.moves = addMove(s, preview.moves, id, running, destination)
		}
	}
	return preview
}

// rollbackDestination returns the version that member would roll back to, or "" if it is not known to have a binary for
// that. onTarget is whether it already runs target. rollsBack holds the IDs that the server says would roll back.
func rollbackDestination(s *api.Status, member *api.StatusMember, target string,
	rollsBack map[string]bool) (destination string, onTarget bool) {
	if s.Rollback == nil { // older library versions do not report who would roll back
		return inferRollback(s, member, target)
	}
	if rollsBack[member.ID] {
		return target, false
	}
	return "", screen.VersionOf(member) == target
}

// inferRollback works out what a rollback would do to member, for a status s from an older library version that does
// not report this. target is the rollback target, or "" if s lacks that too. destination is the previous version that
// member could restore, or "". onTarget means that member need not roll back.
func inferRollback(s *api.Status, member *api.StatusMember, target string) (destination string, onTarget bool) {
	running := screen.VersionOf(member)
	previous := term.Clean(deref(member.Previous))
	switch target {
	case "":
		return previous, inferOnTarget(s, running, previous)
	case previous:
		return previous, running == target
	}
	return "", running == target
}

// inferOnTarget reports whether a member need not roll back, if s does not name the rollback target. running and
// previous are the member's versions.
func inferOnTarget(s *api.Status, running, previous string) bool {
	if !lastRunTookEffect(s) {
		return running == previous
	}

	movedByRun := running == term.Clean(s.Run.To)
	if situation.IsRollback(s.Run) && !situation.Idle(*s) {
		// The current run is the rollback itself, so the members that it has moved are on target.
		return movedByRun
	}
	// The rollback would undo the last run, so the members that the run has not moved are on target.
	return !movedByRun
}

// lastRunTookEffect reports whether the last run in s may have changed the version of a member.
func lastRunTookEffect(s *api.Status) bool {
	if s.Run == nil || s.Run.StartedAt == nil {
		return false
	}
	if situation.Idle(*s) { // the run was removed, so it counts only while a member runs its version
		return s.Versions[s.Run.To] > 0
	}
	return true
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
		sentences = append(sentences, screen.AndList(p.onTarget)+runs+p.oldVersion()+" already.")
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
	if s.Rollback == nil { // older library versions do not report who cannot roll back
		return p.inferLeftBehind()
	}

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

// inferLeftBehind returns a sentence about the members that are not known to have a binary to roll back to, if any.
func (p rollbackPreview) inferLeftBehind() []string {
	if len(p.noPrevious) == 0 {
		return nil
	}
	who := strings.Join(p.noPrevious, " ")
	if p.to == "" {
		return []string{who + screen.Verb(p.noPrevious, " is", " are") + " not known to keep a previous binary."}
	}
	lacks := screen.Verb(p.noPrevious, " neither runs nor keeps ", " neither run nor keep ")
	return []string{who + lacks + p.to + ": it will be refused."}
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
		sentences = append(sentences, screen.CountOf(s, p.onTarget)+runs+p.oldVersion()+" already.")
	}
	if len(p.noPrevious) > 0 {
		sentences = append(sentences, screen.Abridged(p.noPrevious)+screen.Verb(p.noPrevious, " is", " are")+
			" not known to keep "+p.oldVersion()+", and cannot roll back.")
	}
	return strings.Join(sentences, " ")
}

// oldVersion returns the version that the rollback restores, or "the old version" if it is unknown or ambiguous.
func (p rollbackPreview) oldVersion() string {
	to := p.to
	for _, group := range p.moves {
		if to != "" && to != group.to {
			return "the old version"
		}
		to = group.to
	}
	return cmp.Or(to, "the old version")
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
