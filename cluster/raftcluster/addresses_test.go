package raftcluster

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Lookups never block the caller. A failed lookup is retried, and keeps the known URL.
func TestAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answer string
		var failure error
		asked := 0
		var log strings.Builder
		a := &addresses{log: slog.New(slog.NewTextHandler(&log, nil)), known: map[raft.ServerID]*address{},
			lookup: func(ctx context.Context, s raft.Server) (string, error) {
				if _, limited := ctx.Deadline(); !limited || s.ID != "m2" {
					t.Errorf("asked for %s, with a limit: %v", s.ID, limited)
				}
				asked++
				return answer, failure
			}}
		m2 := raft.Server{ID: "m2", Address: "m2.example.org:7000"}
		// Each step has the application's answer, the time since the last lookup, and the URL expected a moment later.
		for i, step := range []struct {
			answer  string
			failure error
			after   time.Duration
			want    string
			asked   int
		}{
			{failure: errors.New("away"), want: "raft://m2.example.org:7000", asked: 1},
			{failure: errors.New("away"), after: lookupRetry / 2, want: "raft://m2.example.org:7000", asked: 1},
			{answer: "m2:8080", after: lookupRetry, want: "raft://m2.example.org:7000", asked: 2},
			{answer: "https://m2:8080", after: lookupRetry, want: "https://m2:8080", asked: 3},
			{answer: "https://elsewhere:8080", after: lookupRefresh / 2, want: "https://m2:8080", asked: 3},
			{answer: "https://elsewhere:8080", after: lookupRefresh, want: "https://elsewhere:8080", asked: 4},
			{failure: errors.New("away"), after: lookupRefresh, want: "https://elsewhere:8080", asked: 5},
		} {
			time.Sleep(step.after)
			answer, failure = step.answer, step.failure
			a.urlOf(m2)
			synctest.Wait()
			if got := a.urlOf(m2); got != step.want || asked != step.asked {
				t.Errorf("step %d: %s after %d look-ups, want %s after %d", i, got, asked, step.want, step.asked)
			}
		}
		if n := strings.Count(log.String(), "level=WARN"); n != 2 { // the first failure, and the first after a success
			t.Errorf("%d warnings, want 2:\n%s", n, log.String())
		}
		answer, failure = "https://new:8080", nil
		m2.Address = "m2.example.net:7000"
		if got := a.urlOf(m2); got != "raft://m2.example.net:7000" {
			t.Errorf("a member that has moved is still at %s", got)
		}
		synctest.Wait()
	})
}
