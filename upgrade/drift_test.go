package upgrade_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// drifts fails unless every member reports the members in want as drifted, and each of those detects its own drift.
func drifts(f *Cluster, when, want string) {
	f.T.Helper()
	synctest.Wait()
	for id := range f.Machines {
		s, err := f.At(id).Status(f.Ctx)
		f.Must(err)
		var got []string
		for _, m := range s.Members {
			if m.Expected != "" {
				got = append(got, m.ID+" "+m.Version+" for "+m.Expected)
			}
			if own := f.At(id).Snapshot().Expected; m.ID == id && own != m.Expected {
				f.T.Errorf("%s: the snapshot of %s expects %q, its status %q", when, id, own, m.Expected)
			}
		}
		if strings.Join(got, ", ") != want {
			f.T.Errorf("%s: %s names %q, want %q", when, id, got, want)
		}
	}
}

// startsAs restarts a member with a manually installed binary.
func startsAs(f *Cluster, id, version string) {
	f.Machines[id].Put(version)
	f.At(id).Kill(ErrKilled)
	f.Rest()
}

// Drift is reported, whatever happens to the record, until a run fixes it.
func TestDrift(t *testing.T) {
	for _, ids := range [][]string{{"m1"}, {"m1", "m2", "m3"}} {
		InBubble(t, strings.Join(ids, " "), func(t *testing.T) {
			f := NewCluster(t, ids...)
			drifts(f, "before any run", "")
			f.Install("1.1.0")
			drifts(f, "finished", "")
			const want = "m1 1.0.0 for 1.1.0"
			startsAs(f, "m1", "1.0.0")
			drifts(f, "restored", want)
			startsAs(f, "m1", "1.1.0")
			f.Must(f.At("m1").Commit(f.Ctx, api.CommitOptions{}))
			drifts(f, "committed", "")
			startsAs(f, "m1", "1.0.0")
			drifts(f, "restored after the commit", want)
			f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
			drifts(f, "removed", want)
			Stage(t, f.At("m1"), "1.2.0")
			drifts(f, "staged", want)
			f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
			drifts(f, "unstaged", want)
			f.Install("1.1.0")
			drifts(f, "mended", "")
		})
	}
}

// A run that stopped half-way has left two versions. Neither is drift.
func TestNoDriftAfterHalfARun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := failed12(t)
		f.Rest()
		drifts(f, "failed", "")
		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
		drifts(f, "removed", "")
		startsAs(f, "m2", "1.1.0")
		drifts(f, "taken back by hand", "m2 1.1.0 for 1.2.0")
		startsAs(f, "m2", "1.2.0")
		Stage(t, f.At("m1"), "1.3.0")
		drifts(f, "another one staged", "")
	})
}
