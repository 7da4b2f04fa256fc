package rolling_test

import (
	"errors"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A patchable is a cluster with clients, whose processes read a patch when they start.
type patchable struct {
	*Replicated
	patch   atomic.Pointer[error] // the result of every request of a process that starts now
	silent  atomic.Bool           // the clients send nothing
	results sync.Map              // the patch, by process
}

func newPatchable(t *testing.T) *patchable {
	f := &patchable{}
	f.patch.Store(new(error))
	f.Replicated = NewReplicated(t, App{Request: func(r *Replica) (bool, error) {
		result, _ := f.results.LoadOrStore(r, f.patch.Load())
		return !f.silent.Load(), *result.(*error)
	}}, "m1", "m2", "m3")
	return f
}

func (f *patchable) applyPatch(result error) { f.patch.Store(&result) }

var errBrokenPatch = errors.New("libssl.so.3: no such file")

func (f *patchable) wantHeld(member string) {
	f.T.Helper()
	f.After(45 * time.Second)
	if restart := f.Run().Restart; situation.HeldMember(restart) != member {
		f.T.Fatalf("want %s to be held, got %+v\nturn %+v", member, restart, restart.Turn)
	}
}

// holds has the ways in which m2 comes to be held.
var holds = map[string]func(*testing.T, *patchable){
	"a drain": func(t *testing.T, f *patchable) {
		mustDrain(t, f.At("m2"))
		reboot(f.Cluster, "m2", 10*time.Second)
	},
	"a rolling restart": func(t *testing.T, f *patchable) { begin(t, f.At("m1")) },
}

// whileHeld runs test for each way to hold m2, in a cluster that has upgraded to 1.1.0 and then got a broken patch.
func whileHeld(t *testing.T, name string, test func(*testing.T, *patchable)) {
	for cause, hold := range holds {
		InBubble(t, name+", after "+cause, func(t *testing.T) {
			f := newPatchable(t)
			f.MustUpgrade("1.1.0")
			f.Sim.Lead("m1")
			f.After(11 * time.Minute) // the observation ends
			f.Out = nil

			f.applyPatch(errBrokenPatch)
			hold(t, f)
			f.wantHeld("m2")
			test(t, f)
		})
	}
}

func TestBrokenPatch(t *testing.T) {
	tiertest.Slow(t)
	whileHeld(t, "it takes one machine, until resume accepts that", func(t *testing.T, f *patchable) {
		wantRefusal(t, askToDrain(f.At("m3"), api.DrainOptions{}, 10*time.Second), reasons.DrainPending, "m2", "only fails")
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Members: []string{"m3"}})
		wantRefusal(t, err, reasons.RestartInProgress, "resume")
		if sit := situationAt(t, f.At("m1")); sit.Severity != situation.Warning {
			t.Errorf("%+v", sit)
		}
		if encoded, _ := f.Run().Encode(); strings.Contains(string(encoded), `"name":"write"`) {
			t.Errorf("the record has the name of a route: %s", encoded)
		}

		f.applyPatch(nil)
		f.Must(f.At("m3").Resume(f.Ctx, api.PauseOptions{}))
		ends(t, f.Run, "", "")
	})

	whileHeld(t, "another restart goes ahead, and is held too until the patch is undone", func(t *testing.T, f *patchable) {
		f.Out = nil
		begin(t, f.At("m3"))
		f.wantHeld("m2")
		wantOrder(f.Cluster, "m2")

		f.applyPatch(nil)
		begin(t, f.At("m3"), "m2")
		ends(t, f.Run, "", "restarted 1 of 1")
	})

	whileHeld(t, "its own drain goes ahead", func(t *testing.T, f *patchable) {
		mustDrain(t, f.At("m2"))
		reboot(f.Cluster, "m2", 10*time.Second)
		f.wantHeld("m2")

		f.applyPatch(nil)
		reboot(f.Cluster, "m2", 10*time.Second)
		ends(t, f.Run, "", "back in service")
	})

	whileHeld(t, "a fix goes ahead, and staging it lets no other member go", func(t *testing.T, f *patchable) {
		Stage(t, f.At("m1"), "1.2.0")
		wantRefusal(t, askToDrain(f.At("m3"), api.DrainOptions{}, 10*time.Second), reasons.DrainPending)

		f.applyPatch(nil)
		_, err := f.At("m1").Start(f.Ctx, api.StartOptions{})
		f.Must(err)
		f.WantEnd("", "", "m1 1.2.0, m2 1.2.0, m3 1.2.0")
	})

	whileHeld(t, "cancel does not make the status green", func(t *testing.T, f *patchable) {
		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
		ends(t, f.Run, reasons.Cancelled, "only fails")
		if sit := situationAt(t, f.At("m1")); sit.Severity != situation.Warning {
			t.Errorf("%+v", sit)
		}
	})

	whileHeld(t, "a rollback goes ahead", func(t *testing.T, f *patchable) {
		f.applyPatch(nil)
		f.MustRollBackTo("1.0.0")
	})

	whileHeld(t, "it does not wait for traffic that has ended", func(t *testing.T, f *patchable) {
		f.silent.Store(true)
		ends(t, f.Run, "", "")
	})
}

func TestBrokenPatchAfterItsRestartHasFailed(t *testing.T) {
	InBubble(t, "no other member restarts, until that one is fixed", func(t *testing.T) {
		f := newPatchable(t)
		f.applyPatch(errBrokenPatch)
		begin(t, f.At("m1"), "m3")
		failed := ends(t, f.Run, reasons.MemberTimeout, "only fails or hangs on 1 route")

		for _, at := range []string{"m2", "m3"} {
			_, err := f.At(at).Restart(f.Ctx, api.RestartOptions{Members: []string{"m2"}})
			wantRefusal(t, err, reasons.MemberUnhealthy, "m3 only fails", "--skip-check canary-analysis")
		}
		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{Follows: failed.ID}), reasons.DrainPending, "m3 only fails")

		f.applyPatch(nil)
		begin(t, f.At("m1"))
		ends(t, f.Run, "", "restarted 3 of 3")
		wantOrder(f.Cluster, "m3 m3 m2 m1")
	})
}

func TestGoodPatchIsNotHeld(t *testing.T) {
	for name, prepare := range map[string]func(*patchable) api.RestartOptions{
		"requests succeed": func(*patchable) api.RestartOptions { return api.RestartOptions{} },
		"no request arrives": func(f *patchable) api.RestartOptions {
			f.silent.Store(true)
			f.applyPatch(errBrokenPatch)
			return api.RestartOptions{}
		},
		"requests are rejected": func(f *patchable) api.RestartOptions {
			f.applyPatch(fs.ErrInvalid)
			return api.RestartOptions{}
		},
		"requests were failing before": func(f *patchable) api.RestartOptions {
			f.applyPatch(errBrokenPatch)
			f.results.Clear()
			f.After(5 * time.Second)
			return api.RestartOptions{}
		},
		"the analysis is skipped": func(f *patchable) api.RestartOptions {
			f.applyPatch(errBrokenPatch)
			return api.RestartOptions{Skip: []string{api.CheckCanary}}
		},
	} {
		InBubble(t, name, func(t *testing.T) {
			f := newPatchable(t)
			_, err := f.At("m1").Restart(f.Ctx, prepare(f))
			f.Must(err)

			restart := ends(t, f.Run, "", "restarted 3 of 3")
			if took := restart.Ended.Sub(restart.Started); took > 45*time.Second {
				t.Errorf("three members with a MinHealthy of 10 s took %v", took)
			}
		})
	}
}
