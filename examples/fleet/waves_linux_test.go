package main

import (
	"context"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// Waves stay within one zone and --max-down, although the leader is killed during a wave and the new binary crashes on
// one member. That member rolls back and is reported, and the run finishes.
func TestWavesSurviveFailures(t *testing.T) {
	const maxDown = 3
	t.Parallel()
	settings := quick
	settings.Traced, settings.MinAvailable = true, "1"
	f := newFleet(t, sharedPostgres(t).URL(), settings)
	byID := map[string]*member{}
	for i := range 9 {
		m := f.machine(v0)
		m.zone, byID[m.ID] = []string{"east", "west"}[i%2], m
		m.start()
	}
	f.settled(v0, f.members...)
	canary, pending := f.pause(v1, "--waves", "1,4", "--by-zone", "--max-down", "3", "--max-failures", "1")

	cures := map[*member]func(){}
	for _, m := range pending {
		cures[m] = m.inject(notReady, v1) // holds the second wave in flight
	}
	canary.do("resume")
	s := canary.awaitStatus("two members are on trial", func(s upgrade.Status) bool {
		return s.Leader != nil && len(inState(s, tracking.Rejoining)) >= 2
	})
	leader := byID[s.Leader.Member]
	waiting := slices.DeleteFunc(inState(s, tracking.Pending), func(id string) bool { return id == leader.ID })
	if r, _ := row(s, leader.ID); r.State != string(tracking.Pending) {
		t.Logf("%s has come to lead with a turn, on a stalled machine; %s is killed in its place", leader.ID, waiting[1])
		leader = byID[waiting[1]]
	}
	unlucky := byID[waiting[0]]
	unlucky.inject(dies, v1)
	leader.crash()
	operator := f.except(leader, unlucky)[0]
	missed := operator.awaitStatus("another member leads", func(s upgrade.Status) bool {
		r, _ := row(s, leader.ID)
		return !r.Healthy && s.Leader != nil && s.Leader.Member != leader.ID
	}).Revision
	for _, cure := range cures {
		cure()
	}

	s = operator.ends("finished")
	if f.names(s, leader, unlucky); s.Waves == nil || !slices.Equal(s.Waves.Failed, []string{unlucky.ID}) {
		t.Errorf("waves: %+v, want that only %s has failed", s.Waves, unlucky.ID)
	}
	f.settled(v1, f.except(leader, unlucky)...)
	f.await(func(context.Context) error {
		return want(unlucky.starts(v0) > 1, "%s has not put its program back", unlucky.ID)
	})
	unlucky.serves(v0)

	swaps, _ := f.swaps()
	granted := map[string]bool{}
	for _, s := range swaps {
		zones, down, grants := map[string]bool{}, 0, false
		if s.Rev > missed {
			down++ // the leader that was killed
		}
		for _, turn := range s.Turns {
			if turn.State == tracking.Accepted || turn.State == tracking.TurnFailed {
				continue
			}
			down, grants = down+1, grants || !granted[turn.Member]
			zones[byID[turn.Member].zone], granted[turn.Member] = true, true
		}
		if len(zones) > 1 || grants && down > maxDown {
			t.Errorf("revision %d touches the zones %v, with %d members down: %+v", s.Rev, zones, down, s.Turns)
		}
	}
	if !granted[canary.ID] || !granted[unlucky.ID] {
		t.Errorf("the trace has only the turns of %v", granted)
	}
}

// inState returns the IDs of the members whose turn is in that state.
func inState(s upgrade.Status, state tracking.State) (ids []string) {
	for _, m := range s.Members {
		if m.State == string(state) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
