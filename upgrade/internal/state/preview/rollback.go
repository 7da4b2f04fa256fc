package preview

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// maxNamed is how many members or versions a text names in a large cluster.
const maxNamed = 3

// A Decision is what the server makes of a request for a rollback that it accepts.
type Decision struct {
	Action      api.RollbackAction
	To          string   // the target; "" if it is unknown
	Members     []string // those that have to change their binary and can, unless they are excluded
	Cannot      []string // those that have to, but cannot
	Excluded    []string
	Rollout     tracking.Rollout
	RestoreData bool
}

// Rollback describes decision, which was made in the state status. checks are the results of the members' checks, or
// nil.
func Rollback(status *api.Status, decision *Decision, checks []api.Check) api.RollbackPlan {
	plan := api.RollbackPlan{Action: decision.Action}
	if decision.Action == api.RollbackRepeats {
		return plan
	}

	r := rollback{status: situation.WithTarget(status, decision.To), Decision: decision}
	r.sortMembers()

	plan.To = decision.To
	plan.Moves = r.moves
	plan.Effects = r.effects()
	plan.Data = r.restoredData()

	checks = r.relevant(checks)
	plan.Warnings = append(situation.RollbackWarnings(r.status), CheckWarnings(checks)...)
	plan.Risky = slices.ContainsFunc(checks, NeedsConsent)
	return plan
}

// A rollback is a decision with the members sorted by what happens to them.
type rollback struct {
	*Decision
	status *api.Status

	moves    []api.RollbackMove
	moving   map[string]bool
	onTarget []string
	staying  []*api.StatusMember // the others, which keep another version or an unknown one
}

// sortMembers puts each member of the status into one of the groups of r.
func (r *rollback) sortMembers() {
	r.moving = map[string]bool{}
	for _, id := range r.Members {
		r.moving[id] = !slices.Contains(r.Excluded, id)
	}

	for i := range r.status.Members {
		member := &r.status.Members[i]
		switch {
		case r.moving[member.ID]:
			r.addMove(member)
		case member.Version == r.To && r.To != "":
			r.onTarget = append(r.onTarget, member.ID)
		default:
			r.staying = append(r.staying, member)
		}
	}
}

// addMove adds member to the group of those that leave the same version.
func (r *rollback) addMove(member *api.StatusMember) {
	from := versionOf(member)
	group := slices.IndexFunc(r.moves, func(m api.RollbackMove) bool { return m.From == from })
	if group < 0 {
		group = len(r.moves)
		r.moves = append(r.moves, api.RollbackMove{From: from, To: r.To})
	}
	r.moves[group].Members = append(r.moves[group].Members, member.ID)
}

// effects returns the paragraphs that describe the rollback, except its effects on the data.
func (r *rollback) effects() []string {
	if r.Action == api.RollbackQueued {
		return append([]string{r.describeQueued()}, r.describeLateMembers()...)
	}
	if r.To == "" {
		return []string{"The status shows no rollback target, so the server may refuse."}
	}

	sentences := slices.Concat(r.describeMoves(), r.describeOnTarget(), r.describeStaying())
	paragraphs := []string{strings.Join(sentences, " ")}
	if situation.MayRestoreRejected(r.status) {
		paragraphs = append(paragraphs,
			r.To+" may be a release that was rolled back: it is not known to be older than the running version.")
	}

	if flags := rollout.Flags(r.Rollout); flags != "" {
		paragraphs = append(paragraphs, "The rollback uses "+flags+".")
	} else if situation.Large(r.status) {
		paragraphs = append(paragraphs, "Without --waves members roll back one at a time.")
	}

	if situation.Staged(r.status) {
		paragraphs = append(paragraphs, "The staged archive of "+cmp.Or(r.status.Run.To, "?")+" is removed.")
	}
	if restart := r.status.RollingRestart; restart.InProgress() && situation.Holder(restart) == "" {
		paragraphs = append(paragraphs, "The "+situation.RestartKind(restart)+
			" in progress is cancelled first. The members are checked only after that.")
	}
	return paragraphs
}

// describeQueued describes a rollback that first cancels the upgrade in progress.
func (r *rollback) describeQueued() string {
	to := cmp.Or(r.To, "the previous version")
	if situation.Single(r.status) {
		return "The upgrade is cancelled. Then the server rolls back to " + to + ", if it has been upgraded by then."
	}

	pace := "one at a time"
	if flags := rollout.Flags(r.Rollout); flags != "" {
		pace = "with " + flags
	}
	return "The upgrade is cancelled once the restarts in progress finish. Then the members on " +
		cmp.Or(r.status.Run, &api.StatusRun{}).To + " roll back to " + to + ", " + pace + "."
}

// describeLateMembers returns a paragraph for each member that holds up the cancellation, and can roll back itself.
func (r *rollback) describeLateMembers() (paragraphs []string) {
	for _, step := range situation.In(r.status).Next {
		if slices.Equal(step.Command, []string{"put-back"}) {
			paragraphs = append(paragraphs, "Nothing happens until "+step.Member+
				" is back from its restart. The command put-back, on its machine, does not wait for that.")
		}
	}
	return paragraphs
}

// describeMoves returns the sentences about the members that roll back.
func (r *rollback) describeMoves() []string {
	var sentences []string
	for i, move := range r.moves {
		if i == maxNamed && situation.Large(r.status) {
			others := humanize.Count(len(r.moves)-i, "more version", "more versions")
			sentences = append(sentences, "Members on "+others+" roll back too.")
			break
		}
		sentences = append(sentences, "This rolls "+r.who(move.Members)+" from "+move.From+" back to "+move.To+".")
	}

	followsRollback := situation.Idle(*r.status) && situation.IsRollback(r.status.Run)
	if followsRollback && len(r.moves) > 0 && r.moves[0].From == r.status.Run.To {
		sentences = append(sentences, "That undoes the last rollback.")
	}
	return sentences
}

// describeOnTarget returns the sentence about the members that run the target, if there are any.
func (r *rollback) describeOnTarget() []string {
	switch len(r.onTarget) {
	case 0:
		return nil
	case 1:
		return []string{r.who(r.onTarget) + " runs " + r.To + " already."}
	}
	return []string{r.who(r.onTarget) + " run " + r.To + " already."}
}

// describeStaying returns the sentences about the members that do not reach the target.
func (r *rollback) describeStaying() []string {
	var ids, sentences []string
	for _, member := range r.staying {
		ids = append(ids, member.ID)
		sentences = append(sentences, member.ID+" "+r.whyStays(member)+".")
	}

	if situation.Large(r.status) && len(ids) > 1 {
		return []string{humanize.List(ids, maxNamed) + " cannot roll back to " + r.To + ", or are excluded."}
	}
	return sentences
}

// whyStays completes a sentence about a member that does not reach the target.
func (r *rollback) whyStays(member *api.StatusMember) string {
	switch {
	case slices.Contains(r.Cannot, member.ID):
		return "cannot roll back to " + r.To + ", and stays on " + versionOf(member)
	case slices.Contains(r.Excluded, member.ID), situation.Excluded(r.status, member):
		return "is excluded, and keeps its version"
	}
	return "has not reported its version"
}

// who names the members ids as "a, b and c". In a large cluster, it counts them.
func (r *rollback) who(ids []string) string {
	last := len(ids) - 1
	switch {
	case situation.Single(r.status):
		return "the server"
	case last == 0:
		return ids[0]
	case situation.Large(r.status):
		return humanize.Count(len(ids), "member", "members")
	}
	return strings.Join(ids[:last], ", ") + " and " + ids[last]
}

// versionOf returns the version of member, or "?" if it has reported none.
func versionOf(member *api.StatusMember) string { return cmp.Or(member.Version, "?") }
