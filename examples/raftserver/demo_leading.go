package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// maxWriteOutage is the time within which writes must succeed again after a new leader has begun to fail.
const maxWriteOutage = 25 * time.Second

// followRollback shows the rollback that follows the failure of a new leader. ended is the result of following the
// upgrade: the rollback replaces that run at once, so often only the history has its failure.
func (d *demo) followRollback(ctx context.Context, client *httpapi.Client, ended error) error {
	var refusal *upgrade.Refusal
	if ended != nil && !(errors.As(ended, &refusal) && refusal.Reason == httpapi.ReasonRunReplaced) {
		return ended
	}
	err := awaitStatus(ctx, client, func(s upgrade.Status) bool { return s.Run == nil || s.Run.GoesBack == nil })
	if err != nil {
		return err
	}
	history, err := client.History(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(history, func(e tracking.Ending) bool { return e.Result == tracking.EndFailed })
	if i < 0 {
		return errors.New("the upgrade has not failed")
	}
	d.watch.failed = history[i]
	d.Say("↻", "rollback  %s has failed as the leader on %s", demoNew, history[i].FailedMember)
	return d.follow(ctx, client, func(*upgrade.Status) {})
}

// judgeLeading checks the outcome of a release that fails only as the leader: the old leader takes over again, and all
// members end on the old version.
func (d *demo) judgeLeading() {
	sum := &d.sum
	failure := d.watch.failed

	// The last run is the rollback, but the summary is about the upgrade that has failed.
	sum.Rollback = sum.Status
	sum.Status = failure.Result
	sum.FinalState = failure.Text
	sum.FailedMember = failure.FailedMember
	sum.FailedReason = failure.Reason

	analysis := failure.Analysis
	if analysis != nil {
		sum.Analysis = &upgradeapi.StatusAnalysis{Evidence: *analysis}
	}
	leaderBlamed := analysis != nil && analysis.Leader && analysis.Verdict == tracking.VerdictFailed
	sum.addFinding(leaderBlamed, "the run fails because of the leader", "%s", failure.Text)

	leaders := []string{sum.LeaderBefore}
	for _, handoff := range sum.Handoffs {
		leaders = append(leaders, handoff.Member)
	}
	leadershipReturned := slices.Equal(leaders, []string{sum.LeaderBefore, failure.FailedMember, sum.LeaderBefore})
	sum.addFinding(leadershipReturned, "the new leader gives up leadership", "%s", strings.Join(leaders, " -> "))

	onOldVersion := 0
	for _, m := range sum.Members {
		if m.ID == sum.LeaderBefore {
			sum.addFinding(!m.NewBoot, "the old leader is never replaced", "%s, pid %d", m.ID, m.PIDAfter)
		}
		if m.VersionAfter == demoOld && m.DigestAfter == m.DigestBefore {
			onOldVersion++
		}
	}
	rolledBack := onOldVersion == d.size && sum.Rollback == string(tracking.Finished)
	sum.addFinding(rolledBack, "the rollback needs no operator",
		"%s, %d of %d members run %s", sum.Rollback, onOldVersion, d.size, demoOld)

	writesRecovered := sum.Writes.Errors > 0 && sum.Writes.Failed == 0 && sum.Gap <= ms(maxWriteOutage)
	sum.addFinding(writesRecovered, "clients write again within 25 s",
		"after %s; %d writes sent, %d failed", sum.Gap, sum.Writes.Sent, sum.Writes.Failed)
	d.checkNoLostWrites()
}
