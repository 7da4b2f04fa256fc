package upgrade_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func endings(f *Cluster) []tracking.Ending {
	f.T.Helper()
	synctest.Wait()
	runs, err := f.At("m1").History(f.Ctx)
	f.Must(err)
	return runs
}

func TestNoteOfStart(t *testing.T) {
	staged := tracking.Note{Reason: "CHG-1", LocalUser: "jo"}
	for name, c := range map[string]struct {
		by         string
		note, want tracking.Note
	}{
		"its own":            {"jane", tracking.Note{Reason: "a\nb", LocalUser: "jo"}, tracking.Note{Reason: `a\nb`, LocalUser: "jo"}},
		"that of the upload": {"jane", tracking.Note{LocalUser: "jo"}, staged},
		"another local user": {"jane", tracking.Note{LocalUser: "al"}, tracking.Note{LocalUser: "al"}},
		"another principal":  {"joe", tracking.Note{LocalUser: "jo"}, tracking.Note{LocalUser: "jo"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := NewCluster(t, "m1")
				_, err := f.At("m1").Stage(f.Ctx, bytes.NewReader(Packed(t, "1.1.0")), api.StageOptions{By: "jane", Note: staged, Size: -1})
				f.Must(err)
				_, err = f.At("m1").Start(f.Ctx, StartOptions{By: c.by, Note: c.note})
				f.Must(err)
				f.Ends()
				e := endings(f)[0]
				s, err := f.At("m1").Status(f.Ctx)
				f.Must(err)
				if e.By != c.by || e.Note != c.want || s.Run.Note != c.want {
					t.Errorf("history: %+v\nstatus: %+v", e, s.Run.Note)
				}
			})
		})
	}
}

func TestNoteOfCancelAndRollback(t *testing.T) {
	start, stop := tracking.Note{Reason: "CHG-1"}, tracking.Note{Reason: "errors rise", LocalUser: "al"}
	for _, back := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			f.Sim.Lead("m1")
			Stage(t, f.At("m1"), "1.1.0")
			_, err := f.At("m1").Start(f.Ctx, StartOptions{By: "jane", Note: start, PauseAfter: 1})
			f.Must(err)
			for f.Machines["m1"].Run().Wish != tracking.Pause {
				f.Rest()
			}
			if back {
				run, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{By: "joe", Note: stop, Now: true})
				f.Must(err)
				awaitRollback(f, run, "1.0.0")
				f.TranscriptHas("run.started", "reason: errors rise")
			} else {
				f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{By: "joe", Note: stop}))
			}
			runs := endings(f)
			if e := runs[len(runs)-1]; e.By != "jane" || e.Note != start || e.CancelledBy != "joe" || e.CancelNote != stop {
				t.Errorf("the upgrade: %+v", e)
			}
			if e := runs[0]; back && (e.Kind != tracking.KindRollback || e.By != "joe" || e.Note != stop || e.CancelledBy != "") {
				t.Errorf("the rollback: %+v", e)
			}
		})
	}
}
