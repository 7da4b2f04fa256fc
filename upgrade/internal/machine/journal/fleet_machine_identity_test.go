package journal

import (
	"reflect"
	"testing"
)

// A journal that was copied from another machine or fleet loses the state of the member that wrote it, and keeps
// everything about the binaries on disk.
func TestAdopt(t *testing.T) {
	onTrial := Journal{
		Phase:    PhaseRunning,
		Run:      "r",
		Old:      "old",
		New:      "new",
		Starts:   1,
		Floor:    7,
		Signed:   true,
		Failed:   []FailedBinary{{Version: "0.9"}},
		Bake:     Bake{Run: "r"},
		Analysis: Analysis{Run: "r"},
		Fleet: Fleet{
			Member: "a-1", Host: "a", Name: "staging", Place: "p", // the member's identity
			Program: "old", Pinned: "r", Rev: 9, Seen: "s", // lost in a copy
			Shared: "old", Oldest: "1.0", Migrated: "1.1", // kept in a copy
		},
	}
	otherHost := Fleet{Member: "b-2", Host: "b", Name: "staging", Place: "p"}

	t.Run("another host keeps the member ID during a trial", func(t *testing.T) {
		got := onTrial
		got.Adopt(otherHost)

		want := onTrial
		want.Fleet = Fleet{
			Member: "a-1", Host: "a", Name: "staging", Place: "p",
			Shared: "old", Oldest: "1.0", Migrated: "1.1",
		}
		checkJournal(t, got, want)
	})

	t.Run("another fleet also drops the observation and the analysis", func(t *testing.T) {
		got := onTrial
		got.Adopt(Fleet{Member: "a-2", Host: "a", Name: "production", Place: "p"})

		want := onTrial
		want.Bake = Bake{}
		want.Analysis = Analysis{}
		want.Fleet = Fleet{
			Member: "a-2", Host: "a", Name: "production", Place: "p",
			Shared: "old", Oldest: "1.0", Migrated: "1.1",
		}
		checkJournal(t, got, want)
	})

	t.Run("another host drops a run whose turn has not begun", func(t *testing.T) {
		beforeTurn := onTrial.ForRun("next", "new")

		got := beforeTurn
		got.Adopt(otherHost)

		want := beforeTurn
		want.Run = ""
		want.Planned = ""
		want.Trouble = ""
		want.Fleet = Fleet{
			Member: "b-2", Host: "b", Name: "staging", Place: "p",
			Shared: "old", Oldest: "1.0", Migrated: "1.1",
		}
		checkJournal(t, got, want)
	})
}

// checkJournal reports an error unless got equals want.
func checkJournal(t *testing.T, got, want Journal) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("journal:\ngot  %+v\nwant %+v", got, want)
	}
}
