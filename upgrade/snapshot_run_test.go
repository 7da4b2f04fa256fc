package upgrade

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

func TestSnapshotOfRun(t *testing.T) {
	noon := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	soaking := &tracking.Waiting{Reason: "Soaking", Member: "m1"}
	away := &tracking.Waiting{Reason: "NotBackYet", Member: "m2"}

	for _, test := range []struct {
		name string
		run  runstate.Run
		want SnapshotRun
	}{{
		name: "paused",
		run:  runstate.Run{Wish: tracking.Pause, PausedAt: noon},
		want: SnapshotRun{PausedAt: noon},
	}, {
		name: "resumed",
		run:  runstate.Run{PausedAt: noon},
		want: SnapshotRun{},
	}, {
		name: "waves",
		run:  runstate.Run{ID: "A", Wave: runstate.Wave{Of: "A", Number: 3, Failed: []runstate.Failure{{Member: "m9"}}}},
		want: SnapshotRun{ID: "A", Wave: &SnapshotWave{Number: 3, Failed: 1}},
	}, {
		name: "each turn has its own wait",
		run:  runstate.Run{Waiting: soaking, Turns: []tracking.Turn{{Member: "m1"}, {Member: "m2", Waiting: away}}},
		want: SnapshotRun{
			Waiting: away,
			Turns:   []tracking.Turn{{Member: "m1", Waiting: soaking}, {Member: "m2", Waiting: away}},
		},
	}, {
		name: "analyzed",
		run:  runstate.Run{ID: "A", Analysis: runstate.RunAnalysis{Of: "A", Evidence: &tracking.Analysis{}}},
		want: SnapshotRun{ID: "A", Analyzed: true},
	}, {
		name: "analysis of an earlier run",
		run:  runstate.Run{ID: "B", Analysis: runstate.RunAnalysis{Of: "A", Evidence: &tracking.Analysis{}}},
		want: SnapshotRun{ID: "B"},
	}} {
		if diff := cmp.Diff(test.want, snapshotOfRun(&test.run)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.name, diff)
		}
	}
}
