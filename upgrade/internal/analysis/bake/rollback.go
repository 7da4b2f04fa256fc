package bake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const handleTimeout = 2 * time.Minute

// handleFault updates the bake time's alarm, and requests a rollback if the release has failed. fault describes a
// failure on this member, or is "". flapping describes intermittent readiness, which only raises the alarm. outage
// means that the record was unreadable meanwhile, so that the release cannot be blamed for not being ready.
func (m *Monitor) handleFault(ctx context.Context, fault, flapping string, outage bool) {
	ctx, cancel := wait.Within(ctx, handleTimeout)
	defer cancel()
	b := m.bake()
	if b.Failed == "" {
		obstacle, known := m.c.WhyNoRollback(ctx)
		if ctx.Err() != nil {
			return
		}
		if known || !decide.Continues(m.c.LastRun(), b.Run) { // see pollReadable
			m.edit(b, func(b *journal.Bake) { b.NoRollback = obstacle })
		}
		b = m.bake()
	}
	if fault == "" {
		fault = m.findPeerRollback(ctx, b)
	}
	outcome := ""
	switch obstacle := cmp.Or(b.NoRollback, b.Barred); {
	case fault == "" && flapping != "":
		fault = flapping
		outcome = "it is not rolled back, because it is ready in between"
	case fault == "" || !b.Active():
	case obstacle != "" && b.Failed == "" && !m.needsArchive(b):
		outcome = "it is not rolled back: " + obstacle
	case outage && b.CrashFailure().Why == "":
		outcome = "it is not rolled back: the record could not be read meanwhile, so the release may not be at fault"
	default:
		outcome = m.rollBack(ctx, b, fault)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	m.edit(b, func(b *journal.Bake) {
		if b.IsWatch() { // an operator has ended the bake time meanwhile
			return
		}
		b.Alarm = fault
		if outcome != "" {
			b.Alarm += "; " + outcome
		}
	})
}

// needsArchive reports whether rolling back the release of b means installing an archive from the fleet, because this
// member has no previous binary of the required version. The caller then ignores obstacles that concern only the
// previous binary; the rollback has its own checks.
func (m *Monitor) needsArchive(b journal.Bake) bool {
	fleet, previous := m.c.LastRun().Fleet, m.c.Started.Journal.Now().Target()
	to := fleet.Target
	if to.Version == b.Version {
		to = fleet.Before
	}
	return !m.c.Disabled && to.Digest != "" && (previous == nil || previous.OldVersion != to.Version)
}

// findPeerRollback looks for another member that has rolled back locally to an older library version, which cannot
// report that itself. It returns a description of the rollback, or "".
func (m *Monitor) findPeerRollback(ctx context.Context, b journal.Bake) string {
	if m.c.Peers.Relayed() { // no such version joins a fleet
		return ""
	}
	members, err := m.c.Cluster.Members(ctx)
	i := slices.IndexFunc(members, func(member cluster.Member) bool { return string(member.ID) == m.c.Self })
	// The members take turns, about three at a time, so that the work does not grow with the square of their number.
	m.peerChecks++
	if err != nil || len(members) < 2 || i < 0 || (m.peerChecks+i)%max(1, len(members)/3) != 0 {
		return ""
	}
	if r := m.c.LastRun(); r.Chain() != b.Run || r.Status == tracking.Working {
		return ""
	}
	answers := m.c.Peers.Ask(ctx, members)
	for _, member := range members {
		a, answered := answers[string(member.ID)]
		if !answered || a.Version == b.Version || slices.Contains(a.Features, features.Bake) {
			continue
		}
		v, err := m.c.Observe(ctx)
		last := v.Reports[a.Member].Last
		wasUpgraded := err == nil && last != nil && last.State == tracking.Done && last.Version == b.Version
		if wasUpgraded && (last.Run == v.Run.ID || last.Run == b.Run) {
			return fmt.Sprintf("%s rolled back from %s to %s in the bake time", a.Member, b.Version, a.Version)
		}
	}
	return ""
}

// rollBack requests a rollback of the release of b on all members, because of fault. It returns a phrase for the alarm
// that describes the outcome, or "" if there is nothing to roll back.
func (m *Monitor) rollBack(ctx context.Context, b journal.Bake, fault string) string {
	const not = "it is not rolled back: "
	v, err := m.c.Observe(ctx)
	var history []tracking.Ending
	if err == nil {
		history, err = m.c.Record.History(ctx)
	}
	if err != nil {
		return "no rollback can begin while the record cannot be read"
	}
	answers := m.c.Peers.Versions(ctx, &v)
	r := v.Run
	ours := r.Chain() == b.Run
	unanswered := func(o cluster.Member) bool { return string(o.ID) != m.c.Self && answers[string(o.ID)].Member == "" }
	switch target := v.RollbackPlan(); {
	case r.Kind == tracking.KindRollback && r.Status == tracking.Working || r.GoesBack():
		return "it is being rolled back"
	case !v.AnyRuns(b.Version) && r.Fleet.Target.Version != b.Version: // new machines would install the target
		return ""
	case (!ours || r.Status != tracking.Working) && rolledBack(history, b): // a run enters the history when it ends
		return "its rollback did not complete on all members, and is not retried"
	case r.Status == tracking.Working && !ours:
		return not + "another upgrade is in progress"
	case (target.To == "" || target.To == b.Version) && slices.ContainsFunc(v.Members, unanswered):
		// No member answers just after a start.
		return "its rollback waits until the members answer"
	case target.To == "" || target.To == b.Version:
		return not + "there is no version that all members can roll back to"
	default:
		for _, member := range v.Members {
			a := answers[string(member.ID)]
			if keys := a.Revoked; len(keys) > 0 && (!v.Fleet || a.Previous == target.To) {
				return fmt.Sprintf("%s%s no longer trusts %s, which signed %s", not, member.ID, strings.Join(keys, " and "), target.To)
			}
		}
		// Omit the application's error, which not every reader of the status may see.
		what, _, _ := strings.Cut(fault, ": ")
		o := api.RollbackOptions{By: decide.ByBakeTime + what + ")", To: target.To, Now: r.Status == tracking.Working}
		if b.IsWatch() {
			o.By = decide.ByAnalysis + " (" + what + ")"
		}
		if ours {
			o.Skip, o.AllowOutage, o.Forget = r.Overrides, r.Rules.AllowOutage, slices.DeleteFunc(slices.Clone(r.Forgotten), v.Healthy)
			o.Rollout = r.Rules.Rollout
			if v.Fleet {
				o.Forget = nil // they are skipped anyway, and may have been evicted
			}
		}
		if _, err := m.c.Rollback(ctx, o); err != nil {
			return "it is not rolled back yet: " + err.Error()
		}
		if why := m.c.Unserved(); why != "" { // on error, the release can be installed again without a warning
			_ = m.c.Started.Journal.Note(func(j *journal.Journal) {
				j.Blame(journal.FailedBinary{Program: b.Program, Version: b.Version, Why: why})
			})
		}
		return "it is being rolled back"
	}
}

// rolledBack reports whether history, the latest run first, has a rollback after the upgrade that began the bake time
// b. An automatic rollback is attempted only once.
func rolledBack(history []tracking.Ending, b journal.Bake) bool {
	for _, e := range history {
		if e.Member != "" { // one machine has rolled back, and the others must follow
			continue
		}
		if e.Kind == tracking.KindRollback || e.ID == b.Run {
			return e.Kind == tracking.KindRollback
		}
	}
	return false
}
