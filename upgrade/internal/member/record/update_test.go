package record_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// recordOver returns the Record of the standalone server m1.
func recordOver(store tracking.Store) *record.Record {
	return recordIn(cluster.Single("m1", "http://m1"), store)
}

func recordIn(members cluster.Membership, store tracking.Store) *record.Record {
	return record.New(record.Config{
		Self: "m1", Store: store, Cluster: members, Life: lifecycle.New("m1"), Log: slog.New(slog.DiscardHandler),
	})
}

// addLine is an edit that adds text to the transcript.
func addLine(v decide.View, text string) (*runstate.Run, error) {
	r := v.Draft()
	r.ID = "R"
	r.Add(time.Time{}, "", "run.note", text)
	return &r, nil
}

func transcript(t *testing.T, r *record.Record) (texts []string) {
	t.Helper()
	run, err := r.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range run.Log {
		texts = append(texts, l.Text)
	}
	return texts
}

// A concurrent write between the read and the swap is not lost, and causes no error.
func TestUpdateBeginsAgain(t *testing.T) {
	store := trackingtest.NewMemory()
	r, other := recordOver(store), recordOver(store)
	calls := 0
	err := r.Update(t.Context(), r.ReadRun, func(v decide.View) (*runstate.Run, error) {
		switch calls++; calls {
		case 1:
			if err := other.Update(t.Context(), other.ReadRun, func(v decide.View) (*runstate.Run, error) {
				return addLine(v, "theirs")
			}); err != nil {
				t.Fatal(err)
			}
		case 2:
			return nil, fmt.Errorf("not yet: %w", record.ErrRetry)
		}
		return addLine(v, "ours")
	})
	if got := transcript(t, r); err != nil || calls != 3 || !slices.Equal(got, []string{"theirs", "ours"}) {
		t.Errorf("%v after %d calls: %q", err, calls, got)
	}
}

func TestUpdateErrors(t *testing.T) {
	down := errors.New("no quorum")
	for name, c := range map[string]struct {
		fails   string // operation of the store
		editErr error
		want    error
		refusal bool
	}{
		"the read fails":  {trackingtest.OpLoad, nil, down, true},
		"the write fails": {trackingtest.OpSwap, nil, down, true},
		"the edit fails":  {"", io.EOF, io.EOF, false},
		// An error from the edit function may come from a hook of the application, so retrying it might never end.
		"the edit has a conflict of its own": {"", tracking.ErrConflict, tracking.ErrConflict, false},
	} {
		store := trackingtest.NewMemory()
		r := recordOver(trackingtest.Faulty(store, func(op, _ string) (bool, error) {
			if op == c.fails {
				return false, down
			}
			return true, nil
		}))
		calls := 0
		err := r.Update(t.Context(), r.ReadRun, func(v decide.View) (*runstate.Run, error) {
			if calls++; calls > 1 {
				t.Fatalf("%s: it is tried again", name)
			}
			next, _ := addLine(v, "ours")
			return next, c.editErr
		})
		var no *api.Refusal
		if !errors.Is(err, c.want) || errors.As(err, &no) != c.refusal || c.refusal && no.Reason != "RecordUnavailable" {
			t.Errorf("%s: %v", name, err)
		}
		if got := transcript(t, recordOver(store)); got != nil {
			t.Errorf("%s: %q was written", name, got)
		}
	}
}

// A follower reads a key again only if it has changed, and never the reports of others.
func TestReaderReadsOnlyChanges(t *testing.T) {
	store, sim := trackingtest.NewMemory(), clustertest.NewSim()
	sim.Add(cluster.Member{ID: "m1", Healthy: true, Voter: true})
	sim.Add(cluster.Member{ID: "m2", Healthy: true, Voter: true, Leader: true})
	var loads []string
	r := recordIn(sim.Member("m1"), trackingtest.Faulty(store, func(op, key string) (bool, error) {
		if op == trackingtest.OpLoad {
			loads = append(loads, key)
		}
		return true, nil
	}))
	reader := r.NewReader()
	reads := func(when string, want ...string) {
		t.Helper()
		loads = nil
		err := reader.Subscribe(t.Context())
		if err == nil {
			_, err = reader.Read(t.Context())
		}
		if err != nil || !slices.Equal(loads, want) {
			t.Errorf("%s: read %q, want %q: %v", when, loads, want, err)
		}
	}
	reads("at first", "run", "member/m1")
	reads("without a change")
	for _, key := range []string{"member/m2", "run"} {
		if _, err := store.Swap(t.Context(), key, "", []byte(`{"format":1}`)); err != nil {
			t.Fatal(err)
		}
	}
	reader.Await(t.Context(), 0)
	reads("after a change", "run")
	sim.Lead("m1")
	reads("as the leader", "plan", "member/m2")
}
