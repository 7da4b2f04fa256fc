package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// upgrade checks, stages and starts the upgrade with the operator's commands, and displays it until it ends.
func (d *demo) upgrade(ctx context.Context) error {
	if d.broken == "ARCHIVE" {
		return d.stageBadArchives(ctx)
	}
	if err := d.Check(ctx, d.Archive()); err != nil {
		return err
	}
	for _, args := range [][]string{{"upgrade", "stage", d.Archive()}, {"upgrade", "start"}} {
		if err := d.Quiet(ctx, args...); err != nil {
			return err
		}
	}
	d.sum.Began = time.Now()
	client, err := d.newClient()
	if err != nil {
		return err
	}
	switch err = d.follow(ctx, client, d.killLeader); {
	case d.broken == breakLeading:
		return d.followRollback(ctx, client, err)
	case d.broken == breakApply && err == nil:
		return awaitStatus(ctx, client, func(s upgrade.Status) bool {
			d.sum.Damaged = damagedIn(s)
			return len(d.sum.Damaged) == 0
		})
	}
	return err
}

// awaitStatus polls the status until done accepts it, or for ten seconds.
func awaitStatus(ctx context.Context, client *httpapi.Client, done func(upgrade.Status) bool) error {
	for limit := time.Now().Add(10 * time.Second); ; time.Sleep(pollInterval) {
		if s, err := client.Status(ctx); err != nil || done(s) || time.Now().After(limit) {
			return err
		}
	}
}

func damagedIn(s upgrade.Status) (ids []string) {
	for _, m := range s.Members {
		if m.Damaged != "" {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// killLeader kills the leader once, with --break LEADER, when about half of the members are done and one is in its
// turn.
func (d *demo) killLeader(s *upgrade.Status) {
	if d.broken != "LEADER" || d.sum.Killed != "" || s.Progress.Done < d.size/2 {
		return
	}

	for _, m := range s.Members {
		switch tracking.State(m.State) {
		case tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining:
			d.sum.Killed = d.watch.leader()
			d.sum.KilledWhile = fmt.Sprintf("%s was %s", m.ID, m.State)
		}
	}

	// If no member is in its turn, Killed is still empty, and a later status gets another chance.
	for _, n := range d.nodes {
		if n.id == d.sum.Killed {
			n.kill()
			d.printEvent("⚡", "killed    the leader %s with SIGKILL while %s", n.id, d.sum.KilledWhile)
		}
	}
}

// recordFinalState records the final state of the members and of the run in the summary.
func (d *demo) recordFinalState(ctx context.Context) error {
	order, _ := d.watch.turns()
	d.sum.Order = append([]string{}, order...)
	d.sum.LeaderAfter = d.watch.leader()
	d.sum.Handoffs = d.watch.leaderChanges(d.sum.Began)
	if d.sum.Began.IsZero() {
		d.sum.Handoffs = []leadership{}
	}

	for _, n := range d.nodes {
		m := d.sum.member(n.id)
		if err := d.recordMember(ctx, n, m); err != nil {
			return err
		}
	}

	status, err := d.watch.status()
	if err != nil {
		return nil // nothing was staged
	}
	d.recordRun(status)

	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()
	for _, line := range d.watch.lines {
		text := fmt.Sprintf("%s %s %s", line.At.Format("15:04:05.000"), line.Member, line.Text)
		d.sum.Transcript = append(d.sum.Transcript, strings.TrimSpace(text))
	}
	return nil
}

// recordRun copies the result and the durations of the run in s to the summary.
func (d *demo) recordRun(s *upgrade.Status) {
	d.sum.Status = s.Status
	d.sum.Analysis = s.Analysis
	if s.FinalState != nil {
		d.sum.FinalState = *s.FinalState
	}
	if s.Run.FailedMember != nil {
		d.sum.FailedMember = *s.Run.FailedMember
	}
	if s.Run.Reason != nil {
		d.sum.FailedReason = *s.Run.Reason
	}

	if s.Run.StartedAt != nil && s.Run.FinishedAt != nil {
		d.sum.Total = ms(s.Run.FinishedAt.Sub(*s.Run.StartedAt))
	}
	for _, member := range s.Members {
		if summary := d.sum.member(member.ID); summary != nil {
			summary.Took = ms(member.Took * float64(time.Second))
			summary.Away = ms(member.Away * float64(time.Second))
		}
	}
}
