package staging_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// stageUntil stages 1.1.0 with the given time until it expires.
func stageUntil(t *testing.T, p *Proc, life time.Duration) {
	t.Helper()
	manifest := archive.Manifest{Product: "kvd", Version: "1.1.0", Counter: 1, Expires: time.Now().Add(life)}
	if _, err := p.Stage(t.Context(), bytes.NewReader(PackedWith(t, manifest, Script("1.1.0"))), api.StageOptions{Size: -1}); err != nil {
		t.Fatal(err)
	}
}

// A release that has expired since it was staged is not started, whether or not the server has restarted. It stays
// staged, and the refusal gives the reason.
func TestExpiredWhileStaged(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		InBubble(t, map[bool]string{false: "same process", true: "restarted"}[restarted], func(t *testing.T) {
			m := NewMachine(t)
			p := m.Boot()
			stageUntil(t, p, time.Hour)
			time.Sleep(2 * time.Hour)
			if restarted {
				p.End()
				p = m.Boot()
			}
			defer p.End()
			synctest.Wait()
			_, err := p.Start(t.Context(), StartOptions{})
			WantRefusal(t, err, Untrusted, archive.Expired)
			if r := m.Run(); r.Status != tracking.Staged || m.Installed() != "1.0.0" {
				t.Errorf("%s, with %s installed: %s", r.Status, m.Installed(), r.FinalState)
			}
			c, err := p.Check(t.Context(), api.CheckOptions{})
			if err != nil || c.Ready || c.Checks[0].ID != "archive-expiry" || c.Checks[0].Result != api.Fail {
				t.Errorf("check: ready %v, %+v, %v", c.Ready, c.Checks[0], err)
			}
			st, err := p.Status(t.Context())
			if err != nil || st.Run.Expires == nil || st.ObservedAt.Before(*st.Run.Expires) || slices.Contains(st.Actions, "start") {
				t.Errorf("status: %+v, %q, %v", st.Run, st.Actions, err)
			}
		})
	}
}

// A run that has begun completes even if the release expires, although its members restart and verify the release
// again.
func TestExpiresWhileWorking(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3", "m4")
		stageUntil(t, f.At("m1"), 3*time.Second)
		if _, err := f.At("m1").Start(f.Ctx, StartOptions{}); err != nil {
			t.Fatal(err)
		}
		is := func(ok func(runstate.Run) bool) {
			if err := f.At("m1").Until(f.Ctx, ok); err != nil {
				t.Fatal(err)
			}
		}
		is(InState("m2", tracking.Rejoining))
		if err := f.At("m1").Pause(f.Ctx, api.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		is(func(r runstate.Run) bool { return len(r.Turns) == 0 })
		const day = 24 * time.Hour // how long the start time of a run counts
		f.Away = day + time.Hour   // the downtime
		for id := range f.Machines {
			f.At(id).Kill(ErrKilled)
		}
		synctest.Wait()
		f.Away = time.Second
		time.Sleep(day + time.Hour + time.Minute)
		f.Once(InState("m4", tracking.Claimed), func() { f.At("m4").Kill(ErrKilled) })
		if err := f.At("m1").Resume(f.Ctx, api.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Errorf("%s\n%s", r.FinalState, f.Machines["m1"].Transcript())
		}
	})
}

// Each member checks the release before any is changed. Here, one now refuses the counter.
func TestAdmittedByEachMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		Stage(t, f.At("m1"), "1.1.0")
		if err := f.At("m3").EditJournal(func(j *journal.Journal) { j.Floor = 2 }); err != nil {
			t.Fatal(err)
		}
		if _, err := f.At("m1").Start(f.Ctx, StartOptions{}); err != nil {
			t.Fatal(err)
		}
		r := f.Ends()
		if r.Reason != archive.RolledBack || r.FailedMember != "m3" || len(f.Out) > 0 ||
			!strings.Contains(r.FinalState, "no member was changed") {
			t.Errorf("%s, by %q for %s; away were %v", r.FinalState, r.FailedMember, r.Reason, f.Out)
		}
	})
}

// The record can be forged to claim that a run began long ago. A machine that has not admitted the release itself does
// not install it after its expiry.
func TestExpiredByTheRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		var p *Proc
		m.Seen = func(r runstate.Run) {
			if turn := r.Turn("m1"); turn == nil || turn.State != tracking.Claimed {
				return
			}
			time.Sleep(48 * time.Hour)
			if err := p.EditJournal(func(j *journal.Journal) { j.Admitted = false }); err != nil {
				t.Error(err)
			}
		}
		p = m.Boot()
		defer p.End()
		stageUntil(t, p, time.Hour)
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		if r, err := p.EndOfRun(); err != nil || r.Reason != archive.Expired || m.Installed() != "1.0.0" {
			t.Errorf("%s %s, %v", r.Reason, r.FinalState, err)
		}
	})
}
