package journal

import (
	"reflect"
	"testing"
)

func TestAdopt(t *testing.T) {
	original := Journal{
		Phase: PhaseRunning, Run: "r", Old: "old", New: "new", Starts: 1, Floor: 7, Signed: true,
		Failed: []FailedBinary{{Version: "0.9"}}, Bake: Bake{Run: "r"}, Analysis: Analysis{Run: "r"},
		Fleet: Fleet{Member: "a-1", Host: "a", Name: "staging", Place: "p", Program: "old", Pinned: "r",
			Rev: 9, Seen: "s", Shared: "old", Oldest: "1.0", Migrated: "1.1"},
	}
	adopt := func(j Journal, here Fleet, change func(*Journal)) {
		t.Helper()
		want := j
		want.Fleet = Fleet{Member: here.Member, Host: here.Host, Name: here.Name, Place: here.Place,
			Shared: "old", Oldest: "1.0", Migrated: "1.1"}
		change(&want)
		if j.Adopt(here); !reflect.DeepEqual(j, want) {
			t.Errorf("got  %+v\nwant %+v", j, want)
		}
	}
	otherHost := Fleet{Member: "b-2", Host: "b", Name: "staging", Place: "p"}
	adopt(original, otherHost, func(j *Journal) { j.Fleet.Member, j.Fleet.Host = "a-1", "a" }) // it is on trial
	adopt(original, Fleet{Member: "a-2", Host: "a", Name: "production", Place: "p"}, func(j *Journal) {
		j.Bake = Bake{}
		j.Analysis = Analysis{}
	})
	adopt(original.ForRun("next", "new"), otherHost, func(j *Journal) { j.Run, j.Planned, j.Trouble = "", "", "" })
}
