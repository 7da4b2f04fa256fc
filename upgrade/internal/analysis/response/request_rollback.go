package response

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// An accepted binary is rolled back by an ordinary run. Unlike a local rollback, that passes the gates, so a cluster
// keeps its quorum.

const requestTimeout = 2 * time.Minute

// A Release is an accepted release whose rollback may be requested.
type Release struct {
	Version string
	Run     string // runstate.Run.Chain of the upgrade that has installed it
	By      string // the requester of the rollback; see decide.IsAutomatic
	Target  string // the version to roll back to; "" for the default target
}

// requestRollback requests a rollback of release on all members.
func (r *Responder) requestRollback(ctx context.Context, release Release) Outcome {
	ctx, cancel := wait.Within(ctx, requestTimeout)
	defer cancel()

	const unreadable = "no rollback can begin while the record cannot be read"
	view, err := r.c.Observe(ctx)
	if err != nil {
		return Outcome{Text: unreadable}
	}
	history, err := r.c.Record.History(ctx)
	if err != nil {
		return Outcome{Text: unreadable}
	}
	answers := r.c.Peers.Versions(ctx, &view) // the other members' reports, for checking the rollback's target

	run := &view.Run
	inProgress := run.Status == tracking.Working && run.Kind == tracking.KindRollback
	if inProgress || run.GoesBack() { // a rollback is already in progress, or is queued
		return Outcome{Text: "it is being rolled back"}
	}

	// A fleet's target needs a rollback even if no member runs it, because new machines would install it.
	inUse := view.AnyRuns(release.Version) || run.Fleet.Target.Version == release.Version
	if !inUse {
		return Outcome{}
	}
	if why := whyNotAttempted(run, history, release); why != "" {
		return Outcome{Text: why}
	}

	target := cmp.Or(release.Target, view.RollbackPlan().To)
	if why := r.whyNotTarget(&view, answers, release.Version, target); why != "" {
		return Outcome{Text: why}
	}

	if _, err := r.c.Rollback(ctx, rollbackOptions(&view, release, target)); err != nil {
		return Outcome{Text: "it is not rolled back yet: " + err.Error()}
	}
	return Outcome{Requested: true, Text: "it is being rolled back"}
}

// whyNotAttempted returns a phrase for the alarm if the recorded run or the history rules out an automatic rollback of
// release, and otherwise "".
func whyNotAttempted(run *runstate.Run, history []tracking.Ending, release Release) string {
	working := run.Status == tracking.Working
	if working && run.Chain() == release.Run {
		return "" // the release is still being installed, so the history cannot show an earlier attempt
	}

	if rolledBack(history, release) { // an automatic rollback is attempted only once
		return "its rollback did not complete on all members, and is not retried"
	}
	if working {
		return "it is not rolled back: another upgrade is in progress"
	}
	return ""
}

// whyNotTarget returns a phrase for the alarm if the members cannot roll back to target, and otherwise "". failed is
// the version that has failed, and answers are the other members' reports.
func (r *Responder) whyNotTarget(view *decide.View, answers map[string]peerapi.Report, failed, target string) string {
	if target == "" || target == failed {
		// Just after a start no member answers, so a target may still be found.
		unanswered := func(member cluster.Member) bool {
			id := string(member.ID)
			return id != r.c.Self && answers[id].Member == ""
		}
		if slices.ContainsFunc(view.Members, unanswered) {
			return "its rollback waits until the members answer"
		}
		return "it is not rolled back: there is no version that all members can roll back to"
	}
	return whyTargetIsDistrusted(view, answers, target)
}

// whyTargetIsDistrusted returns a phrase for the alarm if a member would have to restore its previous binary, but has
// revoked the key that signed it. Otherwise it returns "". In a fleet, a member whose previous binary is not target
// installs an archive instead.
func whyTargetIsDistrusted(view *decide.View, answers map[string]peerapi.Report, target string) string {
	for _, member := range view.Members {
		answer := answers[string(member.ID)]
		usesPreviousBinary := !view.Fleet || answer.Previous == target
		if usesPreviousBinary && len(answer.Revoked) > 0 {
			return fmt.Sprintf("it is not rolled back: %s no longer trusts %s, which signed %s",
				member.ID, strings.Join(answer.Revoked, " and "), target)
		}
	}
	return ""
}

// rollbackOptions returns the request to roll back release to the version target.
func rollbackOptions(view *decide.View, release Release, target string) api.RollbackOptions {
	run := &view.Run
	options := api.RollbackOptions{By: release.By, To: target, Now: run.Status == tracking.Working}
	if run.Chain() != release.Run {
		return options // the recorded run has not installed this release, so its options do not apply
	}

	// The rollback inherits the options of the run that installed the release.
	options.Skip = run.Overrides
	options.AllowOutage = run.Rules.AllowOutage
	options.Rollout = run.Rules.Rollout
	if !view.Fleet { // a fleet skips forgotten members anyway, and may have evicted them
		options.Forget = slices.DeleteFunc(slices.Clone(run.Forgotten), view.Healthy)
	}
	return options
}

// rolledBack reports whether history, the latest run first, has an attempt to roll release back since its installation.
func rolledBack(history []tracking.Ending, release Release) bool {
	for _, ending := range history {
		if ending.Member != "" { // one machine has rolled back, and the others must follow
			continue
		}

		// The rollback of a later release may have restored this one, and was no attempt to leave it.
		undoesLaterRelease := ending.To == release.Version && ending.From != release.Version && ending.ID != release.Run
		if ending.Kind == tracking.KindRollback && !undoesLaterRelease {
			return true
		}
		if ending.ID == release.Run { // the remaining runs are older than the upgrade
			return false
		}
	}
	return false
}
