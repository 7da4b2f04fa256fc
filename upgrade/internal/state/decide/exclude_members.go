package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// An operator can exclude members (--forget) at the upload, at the start, or during the run. They are written to the
// plan, which the coordinator obeys, and count again after the run.

// CheckExcludable returns a refusal if a member in forget cannot be excluded, because it is unknown or can take part.
func (v *View) CheckExcludable(forget []string) error {
	for _, id := range forget {
		member, found := v.MemberOf(id)
		if found && v.isHealthy(member) && !v.LibraryTooOld(id) {
			return &api.Refusal{
				Kind:   api.Conflict,
				Reason: reasons.NotGone,
				Member: id,
				Message: id + " answers; only a member that is permanently removed, " +
					"or cannot join a rollback, can be excluded",
				Remedy: "retry without excluding it",
			}
		}

		// A member that has left the cluster can still be excluded if the plan lists it.
		if !found && !slices.Contains(v.Plan.Members, id) {
			return &api.Refusal{
				Kind:    api.Invalid,
				Reason:  reasons.NoSuchMember,
				Member:  id,
				Message: "there is no member " + id,
				Remedy:  "the members are: " + NameMembers(memberIDs(v.Members)),
			}
		}
	}
	return nil
}

// ExcludedAtStart returns the members that the start of the staged upgrade excludes, given those that the request
// names. Members that the operator excluded when staging stay excluded, unless they can take part by now.
func (v *View) ExcludedAtStart(named []string) []string {
	if v.Run.Status != tracking.Staged {
		return named
	}
	return Union(named, slices.DeleteFunc(slices.Clone(v.Run.Forgotten), v.CanTakePart))
}

// CheckExcludableInRun returns a refusal if the given members cannot be excluded from the run in progress.
func (v *View) CheckExcludableInRun(excluded []string) error {
	for _, id := range excluded {
		if turn := v.Run.Turn(id); turn != nil && v.Healthy(id) {
			return &api.Refusal{
				Kind:    api.Conflict,
				Reason:  reasons.InItsTurn,
				Member:  id,
				Message: fmt.Sprintf("%s is in the middle of its turn (%s)", id, describeState(turn.State)),
				Remedy:  "wait until it is back or times out, or cancel the run; then retry without it",
			}
		}
	}
	return v.CheckExcludable(excluded)
}

// ExcludeMembers returns the run with the given members excluded by the operator by. If outage is set, it also allows
// an outage while one of the others restarts.
func (v *View) ExcludeMembers(excluded []string, outage bool, by string) runstate.Run {
	next := v.Draft()
	next.Forgotten = append(slices.Clone(next.Forgotten), excluded...)
	if len(excluded) > 0 {
		text := strings.Join(excluded, " ") + " excluded" + By(by) + "; no longer waited for"
		next.Add(v.Now, excluded[0], "member.forgotten", text)
	}
	if outage {
		next.Rules.AllowOutage = true
		next.Add(v.Now, "", "run.outage", "a write outage while a member restarts is allowed"+By(by))
	}
	return next
}

// EndTurns returns the run with the turns of the excluded members timed out. The run then fails, because those machines
// might still restart, and a retry can continue without them. ends is false if none of them has a turn.
func (v *View) EndTurns(excluded []string, by string) (next runstate.Run, ends bool) {
	next = v.Draft()
	for _, id := range excluded {
		if t := next.Turn(id); t != nil && t.Budget > 0 {
			t.Budget = 0
			ends = true
			next.Add(v.Now, id, "member.forgotten", id+" excluded during its turn"+By(by)+"; the run ends")
		}
	}
	return next, ends
}

// orRetryWithout returns a clause that suggests retrying the run with member excluded.
func orRetryWithout(member string) string { return OrWithout("retry", member) }

// OrWithout returns a clause that suggests running the command verb with the given members excluded.
func OrWithout(verb string, excluded ...string) string {
	are := " is"
	if len(excluded) > 1 {
		are = " are"
	}
	names := strings.Join(excluded, " and ")
	return "; or, if " + names + are + " permanently removed, " + verb + forgetFlags(excluded)
}

// forgetFlags returns the shell-quoted --forget flags that exclude the given members.
func forgetFlags(excluded []string) (flags string) {
	for _, id := range excluded {
		flags += " --forget " + shellquote.Join(id)
	}
	return flags
}
