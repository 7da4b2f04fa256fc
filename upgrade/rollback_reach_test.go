package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// failsEverywhere starts an upgrade to a 1.2.0 that fails on the first member.
func failsEverywhere(f *Cluster) {
	f.T.Helper()
	for _, m := range f.Machines {
		m.Edit = func(c *Config) {
			c.ConfirmTimeout = 30 * time.Second
			UnreadyAs(c, "1.2.0", "the port is taken")
		}
	}
	if r := f.Install("1.2.0"); r.Reason != "PutBack" {
		f.T.Fatal(r.FinalState)
	}
}

func noSupervisor(context.Context, string) error { return errors.New("no supervisor") }

// offers fails unless every member's Status.Rollback matches want, in the form "to members cannot".
func offers(f *Cluster, want string) {
	f.T.Helper()
	for id := range f.Machines {
		s, err := f.At(id).Status(f.Ctx)
		f.Must(err)
		way := s.Rollback
		if got := fmt.Sprint(way.To, " ", way.Members, way.Cannot); got != want {
			f.T.Errorf("%s says of a rollback %q, want %q", id, got, want)
		}
		if slices.Contains(s.Actions, "rollback") != (len(way.Members) > 0) {
			f.T.Errorf("%s offers %v, and %v would go back", id, s.Actions, way.Members)
		}
		if s.Run != nil && way.To != "" && (s.Run.BackTo == nil || *s.Run.BackTo != way.To || s.Run.CommittedAt != nil) {
			f.T.Errorf("%s: the run says something else than back to %s: %+v", id, way.To, s.Run)
		}
	}
}

// replace moves a member to a new machine without a previous binary.
func replace(f *Cluster, id string) {
	f.T.Helper()
	f.Must(f.At(id).EditJournal(func(j *journal.Journal) { *j = journal.Journal{} }))
	for _, name := range append(f.Machines[id].ExtraFiles(), ".kvd.previous") {
		f.Machines[id].ReplaceFile(name, "")
	}
	f.At(id).Kill(ErrKilled)
	f.Rest()
}

// Whatever follows the upgrade from 1.0.0 to 1.1.0, the status names the kept binary, and a rollback restores it.
func TestRollbackReachesKeptBinary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	restored := func(before func(*Cluster), since ...string) func(*Cluster) {
		return func(f *Cluster) {
			before(f)
			synctest.Wait()
			saved := f.BackUp()
			for _, version := range since {
				f.MustUpgrade(version)
				f.Rest()
			}
			f.Restore(saved)
		}
	}
	nothing := func(*Cluster) {}
	staged := func(f *Cluster) { Stage(f.T, f.At("m1"), "1.2.0") }
	commit := func(f *Cluster) { f.Must(f.At("m1").Commit(f.Ctx, api.CommitOptions{})) }
	for name, c := range map[string]struct {
		cluster  bool // also test in a cluster
		then     func(*Cluster)
		from, to string
	}{
		"a release was rolled back automatically": {true, failsEverywhere, "1.1.0", "1.0.0"},
		"a release is staged":                     {true, staged, "1.1.0", "1.0.0"},
		"a release was cancelled": {false, func(f *Cluster) {
			f.Once(InState("m1", tracking.Claimed), func() {
				go f.At("m1").Unstage(f.Ctx, api.UnstageOptions{})
				synctest.Wait()
			})
			f.Install("1.2.0")
			f.AwaitRemoved()
		}, "1.1.0", "1.0.0"},
		"a release failed the checks of a member": {true, func(f *Cluster) {
			last := f.At(fmt.Sprint("m", len(f.Machines)))
			check := last.Config.Restart.Check
			last.Reconfigure(func(c *Config) { c.Restart.Check = noSupervisor })
			staged(f)
			_, err := f.At("m1").Start(f.Ctx, StartOptions{})
			if r := f.Ends(); err == nil && r.Status != tracking.Failed {
				f.T.Fatal(r.FinalState)
			}
			f.Rest()
			last.Reconfigure(func(c *Config) { c.Restart.Check = check })
		}, "1.1.0", "1.0.0"},
		"the record is missing": {true, func(f *Cluster) { f.Restore(f.RecordKeys()) }, "1.1.0", "1.0.0"},
		"a binary was installed manually": {false, func(f *Cluster) {
			f.Machines["m1"].Put("1.3.0")
			f.At("m1").Kill(ErrKilled)
			f.Rest()
		}, "1.3.0", "1.0.0"},
		"the record is one upgrade behind":  {false, restored(nothing, "1.2.0"), "1.2.0", "1.1.0"},
		"the record is two upgrades behind": {true, restored(nothing, "1.2.0", "1.3.0"), "1.3.0", "1.2.0"},
		"the old record is staged":          {false, restored(staged, "1.2.0"), "1.2.0", "1.1.0"},
		"the old record is committed":       {true, restored(commit, "1.2.0"), "1.2.0", "1.1.0"},
		"the old record is failed":          {false, restored(failsEverywhere, "1.3.0"), "1.3.0", "1.1.0"},
		"the old record is rolled back": {false,
			restored(func(f *Cluster) { f.RollsBack("m1", api.RollbackOptions{}) }, "1.2.0", "1.3.0"), "1.3.0", "1.2.0"},
	} {
		for _, ids := range [][]string{{"m1"}, {"m1", "m2", "m3"}} {
			if len(ids) > 1 && (!c.cluster || !tiertest.Runs(t, tiertest.Proof)) {
				continue
			}
			InBubble(t, fmt.Sprint(name, ", ", len(ids)), func(t *testing.T) {
				f := Upgraded(t, ids...)
				c.then(f)
				offers(f, fmt.Sprint(c.to, " ", ids, " []"))
				_, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{To: "0.9.0"})
				RefusedFor(t, err, "OtherTarget")
				r := f.RollsBack(ids[len(ids)-1], api.RollbackOptions{})
				if r.From != c.from || strings.Count(f.Versions(), c.to) != len(ids) {
					t.Errorf("%s: %s", f.Versions(), r.FinalState)
				}
				offers(f, " [] []") // a rollback does not undo itself
			})
		}
	}
}

// A commit from a restored backup concerns an older version, so a new commit is possible.
func TestCommitAfterRestoredCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1")
		f.Must(f.At("m1").Commit(f.Ctx, api.CommitOptions{}))
		synctest.Wait()
		saved := f.BackUp()
		f.Install("1.2.0")
		f.Restore(saved)
		offers(f, "1.1.0 [m1] []")
		f.Must(f.At("m1").Commit(f.Ctx, api.CommitOptions{}))
		synctest.Wait()
		if _, err := f.At("m1").Binaries.PreviousDigest(f.Ctx); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the kept program after the commit: %v", err)
		}
		offers(f, " [] []")
	})
}

// After a partial upgrade, a rollback undoes only that, however often it is requested. The version before must be
// named.
func TestRollbackGoesFurtherByName(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := failed12(t)
		offers(f, "1.1.0 [m2] []")
		first := f.RollsBack("m1", api.RollbackOptions{})
		offers(f, "1.0.0 [m1 m2 m3] []")
		for _, to := range []string{"", "1.1.0"} {
			if id, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{To: to}); id != first.ID || err != nil {
				t.Errorf("repeated with %q: %s, %v", to, id, err)
			}
		}
		if r := f.RollsBack("m3", api.RollbackOptions{To: "1.0.0"}); f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" || r.From != "1.1.0" {
			t.Errorf("%s: %s", f.Versions(), r.FinalState)
		}
	})
}

// The refusal names a replaced machine before anything is written. The others can roll back without it, and it counts
// toward their quorum, so no outage is needed.
func TestRollbackExcludesMemberWithoutPrevious(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, c := range []struct {
		name, at, leader string
		replaced         []string
		offer, want      string
	}{
		{"asked elsewhere", "m1", "m1", []string{"m3"}, "1.0.0 [m1 m2] [m3]", "m1 1.0.0, m2 1.0.0, m3 1.1.0"},
		{"it is asked, and leads", "m3", "m3", []string{"m3"}, "1.0.0 [m1 m2] [m3]", "m1 1.0.0, m2 1.0.0, m3 1.1.0"},
		{"only the leader goes back", "m2", "m1", []string{"m2", "m3"}, "1.0.0 [m1] [m2 m3]", "m1 1.0.0, m2 1.1.0, m3 1.1.0"},
	} {
		InBubble(t, c.name, func(t *testing.T) {
			f := Upgraded(t, "m1", "m2", "m3")
			if c.at == "m1" { // from now on the reports on record stay as they are
				f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
				synctest.Wait()
			}
			for _, id := range c.replaced {
				replace(f, id)
			}
			f.Sim.Lead(cluster.MemberID(c.leader))
			offers(f, c.offer)
			before := f.Machines["m1"].Run()
			_, err := f.At(c.at).Rollback(t.Context(), api.RollbackOptions{})
			no := RefusedFor(t, err, "NoPrevious")
			for _, id := range c.replaced {
				if !strings.Contains(no.Message, id+" runs 1.1.0, and does not keep 1.0.0") || !strings.Contains(no.Remedy, "--forget "+id) {
					t.Errorf("%s; %s", no.Message, no.Remedy)
				}
			}
			_, err = f.At(c.at).Rollback(t.Context(), api.RollbackOptions{Forget: append([]string{"m1"}, c.replaced...)})
			RefusedFor(t, err, map[int]string{1: "NotGone", 2: "NoPrevious"}[len(c.replaced)]) // m1 can roll back
			if f.Machines["m1"].Run().Rev != before.Rev {
				t.Errorf("something was written: %s", f.Machines["m1"].Transcript())
			}
			opt := api.RollbackOptions{Forget: c.replaced}
			r := f.RollsBack(c.at, opt)
			if f.Versions() != c.want || !strings.Contains(r.FinalState, "m3 stays on 1.1.0") {
				t.Errorf("%s: %s", f.Versions(), r.FinalState)
			}
			if id, err := f.At(c.at).Rollback(t.Context(), opt); id != r.ID || err != nil {
				t.Errorf("repeated: %s, %v", id, err)
			}
		})
	}
}

// With Now, a member without a previous binary is reported before the upgrade is cancelled.
func TestRollbackNowExcludesMemberWithoutPrevious(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Start("m1", StartOptions{PauseAfter: 2})
		time.Sleep(time.Minute)
		replace(f, "m3")
		_, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{Now: true})
		if no := RefusedFor(t, err, "NoPrevious"); no.Member != "m3" || f.Machines["m1"].Run().Wish != tracking.Pause {
			t.Errorf("%v\n%s", no, f.Machines["m1"].Transcript())
		}
		id, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{Now: true, Forget: []string{"m3"}})
		f.Must(err)
		awaitRunID(f, id)
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.1.0" {
			t.Errorf("%s: %s", f.Versions(), r.FinalState)
		}
	})
}

// uncheckedWire is a transport on which members give no verdict on a rollback.
type uncheckedWire struct{ http.RoundTripper }

func (w uncheckedWire) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	query := r.URL.Query()
	query.Del("rollback")
	r.URL.RawQuery = query.Encode()
	return w.RoundTripper.RoundTrip(r)
}

// Members that cannot be asked are judged by their reports, and by what they find in the run.
func TestRollbackAmongUncheckedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tooNew atomic.Bool
		f := NewClusterWith(t, func(c *Config) {
			c.PeerClient.Transport = uncheckedWire{c.PeerClient.Transport}
			c.Readable = func(context.Context, string) error {
				if tooNew.Load() && c.Cluster.Self() == "m2" {
					return errors.New("too new")
				}
				return nil
			}
		}, "m1", "m2", "m3")
		f.Install("1.1.0")
		replace(f, "m3")
		_, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		if no := RefusedFor(t, err, "NoPrevious"); no.Member != "m3" {
			t.Error(no)
		}
		tooNew.Store(true)
		_, err = f.At("m1").Rollback(t.Context(), api.RollbackOptions{Forget: []string{"m3"}})
		f.Must(err)
		if r := f.Ends(); r.FailedMember != "m2" || !strings.Contains(r.FinalState, "no member was changed") {
			t.Fatal(r.FinalState)
		}
		both := []string{"m2", "m3"}
		if r := f.RollsBack("m1", api.RollbackOptions{Forget: both}); f.Versions() != "m1 1.0.0, m2 1.1.0, m3 1.1.0" {
			t.Errorf("%s: %s", f.Versions(), r.FinalState)
		}
	})
}

// muteWire is a network on which requests to one member are lost.
type muteWire struct {
	http.RoundTripper
	deaf string
}

func (w muteWire) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == w.deaf {
		return nil, ErrUnreachable
	}
	return w.RoundTripper.RoundTrip(r)
}

// A member may have installed the failed release since its last report, so a stale report must not select an older
// target.
func TestRollbackPastAFailureAsksEverybody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.At("m3").Reconfigure(func(c *Config) { c.Restart.Check = noSupervisor })
		if r := f.Install("1.2.0"); r.Status != tracking.Failed {
			t.Fatal(r.FinalState)
		}
		f.At("m1").Reconfigure(func(c *Config) { c.PeerClient.Transport = muteWire{c.PeerClient.Transport, "m3"} })
		_, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		if no := RefusedFor(t, err, "MemberUnhealthy"); no.Member != "m3" {
			t.Error(no)
		}
	})
}
