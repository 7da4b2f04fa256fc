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
	s := &d.sum
	e := d.watch.failed
	s.Rollback = s.Status // the last run is the rollback
	s.Status = e.Result
	s.FinalState = e.Text
	s.FailedMember = e.FailedMember
	s.FailedReason = e.Reason
	if e.Analysis != nil {
		s.Analysis = &upgradeapi.StatusAnalysis{Evidence: *e.Analysis}
	}
	blamed := e.Analysis != nil && e.Analysis.Leader && e.Analysis.Verdict == tracking.VerdictFailed
	s.addFinding(blamed, "the run fails because of the leader", "%s", e.Text)
	leaders := []string{s.LeaderBefore}
	for _, l := range s.Handoffs {
		leaders = append(leaders, l.Member)
	}
	s.addFinding(slices.Equal(leaders, []string{s.LeaderBefore, e.FailedMember, s.LeaderBefore}),
		"the new leader gives up leadership", "%s", strings.Join(leaders, " -> "))
	old := 0
	for _, m := range s.Members {
		if m.ID == s.LeaderBefore {
			s.addFinding(!m.NewBoot, "the old leader is never replaced", "%s, pid %d", m.ID, m.PIDAfter)
		}
		if m.VersionAfter == demoOld && m.DigestAfter == m.DigestBefore {
			old++
		}
	}
	s.addFinding(old == d.size && s.Rollback == string(tracking.Finished), "the rollback needs no operator",
		"%s, %d of %d members run %s", s.Rollback, old, d.size, demoOld)
	s.addFinding(s.Writes.Errors > 0 && s.Writes.Failed == 0 && s.Gap <= ms(maxWriteOutage), "clients write again within 25 s",
		"after %s; %d writes sent, %d failed", s.Gap, s.Writes.Sent, s.Writes.Failed)
	d.checkNoLostWrites()
}
