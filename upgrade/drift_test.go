package upgrade

import (
	"strings"
	"testing"
	"testing/synctest"
)

// drifts fails unless every member names the same ones as drifted, and each knows it of itself.
func (f *fleet) drifts(when, want string) {
	f.t.Helper()
	synctest.Wait()
	for id := range f.machines {
		s, err := f.at(id).Status(f.ctx)
		f.must(err)
		var got []string
		for _, m := range s.Members {
			if m.Expected != "" {
				got = append(got, m.ID+" "+m.Version+" for "+m.Expected)
			}
			if own := f.at(id).Snapshot().Expected; m.ID == id && own != m.Expected {
				f.t.Errorf("%s: the snapshot of %s expects %q, its status %q", when, id, own, m.Expected)
			}
		}
		if strings.Join(got, ", ") != want {
			f.t.Errorf("%s: %s names %q, want %q", when, id, got, want)
		}
	}
}

// startsAs restarts a member with a program that somebody has put there.
func (f *fleet) startsAs(id, version string) {
	f.machines[id].put(version)
	f.at(id).kill(errKilled)
	f.rest()
}

// Drift shows whatever becomes of the record, until a run has mended it.
func TestDrift(t *testing.T) {
	for _, ids := range [][]string{{"m1"}, {"m1", "m2", "m3"}} {
		inBubble(t, strings.Join(ids, " "), func(t *testing.T) {
			f := newFleet(t, ids...)
			f.drifts("before any run", "")
			f.install("1.1.0")
			f.drifts("finished", "")
			const want = "m1 1.0.0 for 1.1.0"
			f.startsAs("m1", "1.0.0")
			f.drifts("restored", want)
			f.startsAs("m1", "1.1.0")
			f.must(f.at("m1").Commit(f.ctx, CommitOptions{}))
			f.drifts("committed", "")
			f.startsAs("m1", "1.0.0")
			f.drifts("restored after the commit", want)
			f.must(f.at("m1").Unstage(f.ctx, UnstageOptions{}))
			f.drifts("removed", want)
			stage(t, f.at("m1"), "1.2.0")
			f.drifts("staged", want)
			f.must(f.at("m1").Unstage(f.ctx, UnstageOptions{}))
			f.drifts("unstaged", want)
			f.install("1.1.0")
			f.drifts("mended", "")
		})
	}
}

// A run that stopped half-way has left two versions. Neither is drift.
func TestNoDriftAfterHalfARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := failed12(t)
		f.rest()
		f.drifts("failed", "")
		f.must(f.at("m1").Unstage(f.ctx, UnstageOptions{}))
		f.drifts("removed", "")
		f.startsAs("m2", "1.1.0")
		f.drifts("taken back by hand", "m2 1.1.0 for 1.2.0")
		f.startsAs("m2", "1.2.0")
		stage(t, f.at("m1"), "1.3.0")
		f.drifts("another one staged", "")
	})
}
