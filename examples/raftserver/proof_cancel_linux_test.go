package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// uncancellable lists the states in which a turn completes despite a cancellation.
var uncancellable = []string{"restarting", "swapped", "rejoining", "accepting", "accepted", "done"}

// cancelled adds scenarios that cancel the run in each state of each turn.
func cancelled(g *group, states []string) { cancelEach(g, states, false) }

// cancelledAbsent adds scenarios that cancel the run while a member without a turn is down.
func cancelledAbsent(g *group, states []string) { cancelEach(g, states, true) }

func cancelEach(g *group, states []string, absent bool) {
	eachState(g.size, states, func(name, state string, turn int) {
		switch {
		case turn > 0 && state == "staged": // there is no turn yet
		case g.size == 1 && slices.Contains([]string{"asked", "restarting", "swapped"}, state):
			// The server does not respond.
		case g.size == 3 && absent && state == "swapped": // two members are down, so there is no quorum
		default:
			g.run(name, func(f *fleet) { f.cancel(state, turn, absent) })
		}
	})
}

func (f *fleet) cancel(state string, turn int, absent bool) {
	l := f.steady()
	f.stage()
	var held *pausedServer
	if state != "staged" {
		trap := f.breakpoints.inState(state, turn)
		f.start()
		held = f.await(trap)
	}
	away := f.absent(held, absent)
	asked := make(chan error, 1)
	client := f.client()
	if held != nil && len(f.boxes) > 1 {
		client = f.client(held.whom)
	}
	go func() {
		ctx, cancel := f.ctx()
		defer cancel()
		err := client.Unstage(ctx)
		// If the leader restarts, the request may be retried after the run is over.
		if no := (*upgrade.Refusal)(nil); errors.As(err, &no) && no.Kind == upgrade.NotFound {
			err = nil
		}
		asked <- err
	}()
	f.record.await(f.t, "the cancellation is on record", func(s upgrade.Status) bool {
		return s.Status == "none" || s.Phase != nil && *s.Phase == "cancelling"
	})
	f.logf("cancelled")
	f.cancelled = append(f.cancelled, versionName(f.next))
	if held != nil {
		held.release()
	}
	s := f.record.await(f.t, "the run is removed", func(s upgrade.Status) bool { return s.Status == "none" })
	if err := <-asked; err != nil {
		f.problem("cancel: %v", err)
	}
	f.expectUpgraded(turn, state)
	if away != nil {
		if len(away.leftovers()) == 0 {
			f.problem("%s was down, and has nothing to clean up", away.id)
		}
		away.bringUp()
	}
	f.checkFinalLine(s, state)
	f.clean()
	f.settle(l, s)
	f.allow(false)
	f.runs()
	f.clean()
	f.judge()
}

// absent kills a member that the current turn does not need.
func (f *fleet) absent(held *pausedServer, wanted bool) *box {
	if !wanted {
		return nil
	}
	leader := f.leader().id
	for _, b := range slices.Backward(f.boxes) {
		if b.id != leader && (held == nil || b.id != held.whom && b.id != held.actor) {
			b.kill()
			return b
		}
	}
	return nil
}

// expectUpgraded records which members must run the new version: those with an earlier turn, and the current one if its
// turn could no longer be stopped.
func (f *fleet) expectUpgraded(turn int, state string) {
	if state == "staged" || state == "pending" && turn == 0 {
		return
	}
	f.breakpoints.mu.Lock()
	defer f.breakpoints.mu.Unlock()
	for i, id := range f.breakpoints.order {
		if i < turn || i == turn && slices.Contains(uncancellable, state) {
			f.box(id).version = f.next
		}
	}
}

// checkFinalLine compares the run's final line with the versions that are running.
func (f *fleet) checkFinalLine(s upgrade.Status, state string) {
	f.t.Helper()
	f.runs()
	all := []string{}
	for _, b := range f.boxes {
		all = append(all, b.id+" "+versionName(b.version))
	}
	want := "cancelled by admin. Now: " + strings.Join(all, ", ") + "."
	if state == "staged" {
		want = ""
	}
	got := ""
	if s.FinalState != nil {
		got = *s.FinalState
	}
	// The line also mentions members that are down or were still catching up.
	down := func(text string) string {
		text = regexp.MustCompile(`\. At the end of the run m\d is still on trial[^.]*`).ReplaceAllString(text, "")
		return strings.ReplaceAll(text, " (last known; it does not answer)", "")
	}
	if down(got) != want {
		f.problem("the final line is %q, want %q", got, want)
	}

	// Killing a member in two scenarios raises an alarm, whose lines may follow the end of the run.
	lines := slices.DeleteFunc(f.record.transcript(s.Run.ID), func(l tracking.Line) bool {
		return l.Type == "canary.alarm" || l.Type == "canary.cleared"
	})
	if last := lines[len(lines)-1]; !strings.HasSuffix(down(last.Text), "Now: "+strings.Join(all, ", ")) {
		f.problem("the last line is %q, want the versions %v", last.Text, all)
	}
	if n := s.Progress.Done; n != 0 && state == "staged" {
		f.problem("%s: %d members are done", fmt.Sprint(state), n)
	}
}
