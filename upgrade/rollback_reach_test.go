package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// must fails the test on err.
func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// install upgrades to version, and returns the run once it has ended.
func (f *fleet) install(version string) tracking.Run {
	f.t.Helper()
	stage(f.t, f.at("m1"), version)
	_, err := f.at("m1").Start(f.ctx, StartOptions{})
	f.must(err)
	r := f.ends()
	f.rest()
	return r
}

// failsEverywhere installs a 1.2.0 that the first member puts back.
func (f *fleet) failsEverywhere() {
	f.t.Helper()
	for _, m := range f.machines {
		m.edit = func(c *Config) {
			c.ConfirmTimeout = 30 * time.Second
			unreadyAs(c, "1.2.0", "the port is taken")
		}
	}
	if r := f.install("1.2.0"); r.Reason != "PutBack" {
		f.t.Fatal(r.FinalState)
	}
}

func noSupervisor(context.Context, string) error { return errors.New("no supervisor") }

// recordKeys is an empty record.
func (f *fleet) recordKeys() map[string][]byte {
	keys := map[string][]byte{tracking.KeyRun: nil, tracking.KeyPlan: nil, tracking.KeyHistory: nil}
	for id := range f.machines {
		keys[tracking.MemberKey(id)] = nil
	}
	return keys
}

// backUp returns the record as it is now.
func (f *fleet) backUp() map[string][]byte {
	saved := f.recordKeys()
	for key := range saved {
		data, _, err := f.record.Load(f.ctx, key)
		f.must(err)
		saved[key] = data
	}
	return saved
}

// restore puts a record in place while all members are down.
func (f *fleet) restore(saved map[string][]byte) {
	for id := range f.machines {
		f.at(id).kill(errKilled)
	}
	synctest.Wait()
	for key, data := range saved {
		_, rev, err := f.record.Load(f.ctx, key)
		f.must(err)
		_, err = f.record.Swap(f.ctx, key, rev, data)
		f.must(err)
	}
	f.rest()
}

// offers fails unless the status of every member says want of a rollback: "to members cannot".
func (f *fleet) offers(want string) {
	f.t.Helper()
	for id := range f.machines {
		s, err := f.at(id).Status(f.ctx)
		f.must(err)
		way := s.Rollback
		if got := fmt.Sprint(way.To, " ", way.Members, way.Cannot); got != want {
			f.t.Errorf("%s says of a rollback %q, want %q", id, got, want)
		}
		if slices.Contains(s.Actions, "rollback") != (len(way.Members) > 0) {
			f.t.Errorf("%s offers %v, and %v would go back", id, s.Actions, way.Members)
		}
		if s.Run != nil && way.To != "" && (s.Run.BackTo == nil || *s.Run.BackTo != way.To || s.Run.CommittedAt != nil) {
			f.t.Errorf("%s: the run says something else than back to %s: %+v", id, way.To, s.Run)
		}
	}
}

// rollsBack fails unless a rollback that is asked for at a member finishes.
func (f *fleet) rollsBack(at string, opt RollbackOptions) tracking.Run {
	f.t.Helper()
	id, err := f.at(at).Rollback(f.ctx, opt)
	f.must(err)
	r := f.ends()
	if r.ID != id || r.Status != tracking.Finished {
		f.t.Fatalf("%s\n%s", r.FinalState, f.machines["m1"].transcript())
	}
	f.rest()
	return r
}

// replace makes a member one on a new machine, which keeps nothing.
func (f *fleet) replace(id string) {
	f.t.Helper()
	f.must(f.at(id).journalize(func(j *journal.Journal) { *j = journal.Journal{} }))
	for _, name := range append(f.machines[id].beside(), ".kvd.previous") {
		f.machines[id].spoil(name, "")
	}
	f.at(id).kill(errKilled)
	f.rest()
}

// Whatever came after the upgrade from 1.0.0 to 1.1.0, the status names the kept program, and
// the rollback goes there.
func TestKeptProgramIsReached(t *testing.T) {
	restored := func(before func(*fleet), since ...string) func(*fleet) {
		return func(f *fleet) {
			before(f)
			synctest.Wait()
			saved := f.backUp()
			for _, version := range since {
				f.install(version)
			}
			f.restore(saved)
		}
	}
	nothing := func(*fleet) {}
	staged := func(f *fleet) { stage(f.t, f.at("m1"), "1.2.0") }
	commit := func(f *fleet) { f.must(f.at("m1").Commit(f.ctx, CommitOptions{})) }
	for name, c := range map[string]struct {
		cluster  bool // too
		then     func(*fleet)
		from, to string
	}{
		"a release was put back": {true, (*fleet).failsEverywhere, "1.1.0", "1.0.0"},
		"a release is staged":    {true, staged, "1.1.0", "1.0.0"},
		"a release was cancelled": {false, func(f *fleet) {
			f.once(inState("m1", tracking.Claimed), func() {
				go f.at("m1").Unstage(f.ctx, UnstageOptions{})
				synctest.Wait()
			})
			f.install("1.2.0")
			f.gone()
		}, "1.1.0", "1.0.0"},
		"a release failed the checks of a member": {true, func(f *fleet) {
			last := f.at(fmt.Sprint("m", len(f.machines)))
			check := last.c.Restart.Check
			last.reconfigure(func(c *Config) { c.Restart.Check = noSupervisor })
			staged(f)
			_, err := f.at("m1").Start(f.ctx, StartOptions{})
			if r := f.ends(); err == nil && r.Status != tracking.Failed {
				f.t.Fatal(r.FinalState)
			}
			f.rest()
			last.reconfigure(func(c *Config) { c.Restart.Check = check })
		}, "1.1.0", "1.0.0"},
		"the record is missing": {true, func(f *fleet) { f.restore(f.recordKeys()) }, "1.1.0", "1.0.0"},
		"a program was installed by hand": {false, func(f *fleet) {
			f.machines["m1"].put("1.3.0")
			f.at("m1").kill(errKilled)
			f.rest()
		}, "1.3.0", "1.0.0"},
		"the record is one upgrade behind":  {false, restored(nothing, "1.2.0"), "1.2.0", "1.1.0"},
		"the record is two upgrades behind": {true, restored(nothing, "1.2.0", "1.3.0"), "1.3.0", "1.2.0"},
		"the old record says staged":        {false, restored(staged, "1.2.0"), "1.2.0", "1.1.0"},
		"the old record says committed":     {true, restored(commit, "1.2.0"), "1.2.0", "1.1.0"},
		"the old record says failed":        {false, restored((*fleet).failsEverywhere, "1.3.0"), "1.3.0", "1.1.0"},
		"the old record says rolled back": {false,
			restored(func(f *fleet) { f.rollsBack("m1", RollbackOptions{}) }, "1.2.0", "1.3.0"), "1.3.0", "1.2.0"},
	} {
		for _, ids := range [][]string{{"m1"}, {"m1", "m2", "m3"}} {
			if len(ids) > 1 && (!c.cluster || testing.Short()) {
				continue
			}
			inBubble(t, fmt.Sprint(name, ", ", len(ids)), func(t *testing.T) {
				f := upgraded(t, ids...)
				c.then(f)
				f.offers(fmt.Sprint(c.to, " ", ids, " []"))
				_, err := f.at("m1").Rollback(t.Context(), RollbackOptions{To: "0.9.0"})
				refusedFor(t, err, "OtherTarget")
				r := f.rollsBack(ids[len(ids)-1], RollbackOptions{})
				if r.From != c.from || strings.Count(f.versions(), c.to) != len(ids) {
					t.Errorf("%s: %s", f.versions(), r.FinalState)
				}
				f.offers(" [] []") // a rollback does not undo itself
			})
		}
	}
}

// A commit that came back with a backup is about an older version: a new one can be made.
func TestCommitAfterRestoredCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := upgraded(t, "m1")
		f.must(f.at("m1").Commit(f.ctx, CommitOptions{}))
		synctest.Wait()
		saved := f.backUp()
		f.install("1.2.0")
		f.restore(saved)
		f.offers("1.1.0 [m1] []")
		f.must(f.at("m1").Commit(f.ctx, CommitOptions{}))
		synctest.Wait()
		if _, err := f.at("m1").binaries.PreviousDigest(f.ctx); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the kept program after the commit: %v", err)
		}
		f.offers(" [] []")
	})
}

// After a release that stopped half-way the first rollback undoes that alone, however often it
// is asked for. The version before is reached by its name.
func TestRollbackGoesFurtherByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := failed12(t)
		f.offers("1.1.0 [m2] []")
		first := f.rollsBack("m1", RollbackOptions{})
		f.offers("1.0.0 [m1 m2 m3] []")
		for _, to := range []string{"", "1.1.0"} {
			if id, err := f.at("m3").Rollback(t.Context(), RollbackOptions{To: to}); id != first.ID || err != nil {
				t.Errorf("repeated with %q: %s, %v", to, id, err)
			}
		}
		if r := f.rollsBack("m3", RollbackOptions{To: "1.0.0"}); f.versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" || r.From != "1.1.0" {
			t.Errorf("%s: %s", f.versions(), r.FinalState)
		}
	})
}

// A replaced machine is named before anything is on record. The others go back without it, and
// it counts for their quorum: no outage has to be allowed.
func TestRollbackWithoutWhoKeepsNothing(t *testing.T) {
	for _, c := range []struct {
		name, at, leader string
		replaced         []string
		offer, want      string
	}{
		{"asked elsewhere", "m1", "m1", []string{"m3"}, "1.0.0 [m1 m2] [m3]", "m1 1.0.0, m2 1.0.0, m3 1.1.0"},
		{"it is asked, and leads", "m3", "m3", []string{"m3"}, "1.0.0 [m1 m2] [m3]", "m1 1.0.0, m2 1.0.0, m3 1.1.0"},
		{"only the leader goes back", "m2", "m1", []string{"m2", "m3"}, "1.0.0 [m1] [m2 m3]", "m1 1.0.0, m2 1.1.0, m3 1.1.0"},
	} {
		inBubble(t, c.name, func(t *testing.T) {
			f := upgraded(t, "m1", "m2", "m3")
			if c.at == "m1" { // from now on the reports on record stay as they are
				f.must(f.at("m1").Unstage(f.ctx, UnstageOptions{}))
				synctest.Wait()
			}
			for _, id := range c.replaced {
				f.replace(id)
			}
			f.sim.Lead(cluster.MemberID(c.leader))
			f.offers(c.offer)
			before := f.machines["m1"].run()
			_, err := f.at(c.at).Rollback(t.Context(), RollbackOptions{})
			no := refusedFor(t, err, "NoPrevious")
			for _, id := range c.replaced {
				if !strings.Contains(no.Message, id+" runs 1.1.0, and does not keep 1.0.0") || !strings.Contains(no.Remedy, "--forget "+id) {
					t.Errorf("%s; %s", no.Message, no.Remedy)
				}
			}
			_, err = f.at(c.at).Rollback(t.Context(), RollbackOptions{Forget: append([]string{"m1"}, c.replaced...)})
			refusedFor(t, err, map[int]string{1: "NotGone", 2: "NoPrevious"}[len(c.replaced)]) // m1 can go back
			if f.machines["m1"].run().Rev != before.Rev {
				t.Errorf("something was written: %s", f.machines["m1"].transcript())
			}
			opt := RollbackOptions{Forget: c.replaced}
			r := f.rollsBack(c.at, opt)
			if f.versions() != c.want || !strings.Contains(r.FinalState, "m3 stays on 1.1.0") {
				t.Errorf("%s: %s", f.versions(), r.FinalState)
			}
			if id, err := f.at(c.at).Rollback(t.Context(), opt); id != r.ID || err != nil {
				t.Errorf("repeated: %s, %v", id, err)
			}
		})
	}
}

// A rollback that cancels an upgrade names such a member before it cancels.
func TestRollbackNowWithoutWhoKeepsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "m1", "m2", "m3")
		f.start("m1", StartOptions{PauseAfter: 2})
		time.Sleep(time.Minute)
		f.replace("m3")
		_, err := f.at("m1").Rollback(t.Context(), RollbackOptions{Now: true})
		if no := refusedFor(t, err, "NoPrevious"); no.Member != "m3" || f.machines["m1"].run().Wish != tracking.Pause {
			t.Errorf("%v\n%s", no, f.machines["m1"].transcript())
		}
		id, err := f.at("m1").Rollback(t.Context(), RollbackOptions{Now: true, Forget: []string{"m3"}})
		f.must(err)
		f.begins(id)
		if r := f.ends(); r.Status != tracking.Finished || f.versions() != "m1 1.0.0, m2 1.0.0, m3 1.1.0" {
			t.Errorf("%s: %s", f.versions(), r.FinalState)
		}
	})
}

// earlierWire is a network on which members ignore the question about a rollback, as released
// programs do.
type earlierWire struct{ http.RoundTripper }

func (w earlierWire) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	query := r.URL.Query()
	query.Del("rollback")
	r.URL.RawQuery = query.Encode()
	return w.RoundTripper.RoundTrip(r)
}

// Members that cannot be asked are judged by their reports, and by what they find in the run.
func TestRollbackAmongEarlierMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleetWith(t, func(c *Config) { c.PeerClient.Transport = earlierWire{c.PeerClient.Transport} }, "m1", "m2", "m3")
		f.install("1.1.0")
		f.replace("m3")
		_, err := f.at("m1").Rollback(t.Context(), RollbackOptions{})
		if no := refusedFor(t, err, "NoPrevious"); no.Member != "m3" {
			t.Error(no)
		}
		f.at("m2").reconfigure(func(c *Config) { c.Readable = func(context.Context, string) error { return errors.New("too new") } })
		_, err = f.at("m1").Rollback(t.Context(), RollbackOptions{Forget: []string{"m3"}})
		f.must(err)
		if r := f.ends(); r.FailedMember != "m2" || !strings.Contains(r.FinalState, "nobody was touched") {
			t.Fatal(r.FinalState)
		}
		both := []string{"m2", "m3"}
		_, err = f.at("m3").Retry(t.Context(), RetryOptions{Forget: both})
		if no := refusedFor(t, err, "EarlierVersion"); no.Member != "m1" { // it would find nobody to hand over to
			t.Error(no)
		}
		if r := f.rollsBack("m1", RollbackOptions{Forget: both}); f.versions() != "m1 1.0.0, m2 1.1.0, m3 1.1.0" {
			t.Errorf("%s: %s", f.versions(), r.FinalState)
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
		return nil, errAway
	}
	return w.RoundTripper.RoundTrip(r)
}

// A member may have got the failed release after its last report. Nobody goes further back on that word.
func TestRollbackPastAFailureAsksEverybody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := upgraded(t, "m1", "m2", "m3")
		f.at("m3").reconfigure(func(c *Config) { c.Restart.Check = noSupervisor })
		if r := f.install("1.2.0"); r.Status != tracking.Failed {
			t.Fatal(r.FinalState)
		}
		f.at("m1").reconfigure(func(c *Config) { c.PeerClient.Transport = muteWire{fleetWire{f}, "m3"} })
		_, err := f.at("m1").Rollback(t.Context(), RollbackOptions{})
		if no := refusedFor(t, err, "MemberUnhealthy"); no.Member != "m3" {
			t.Error(no)
		}
	})
}
