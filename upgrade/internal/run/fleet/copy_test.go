package fleet_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

type namedFleet struct {
	upgrade.Fleet
	name string
}

func (f namedFleet) Name() string { return f.name }

// The disk has a binary that was copied in, and a revision that this fleet has never had.
func TestCopiedDiskIsANewMachine(t *testing.T) {
	tiertest.Slow(t)
	for name, c := range map[string]struct {
		origin func(*journal.Fleet)
		copied bool
	}{
		"another host":  {func(f *journal.Fleet) { f.Host = "builder" }, true},
		"another fleet": {func(f *journal.Fleet) { f.Name = "staging" }, true},
		"another place": {func(f *journal.Fleet) { f.Place = "elsewhere" }, true},
		"same machine":  {func(*journal.Fleet) {}, false},
		"older library": {func(f *journal.Fleet) { f.Name, f.Place = "", "" }, false},
	} {
		for _, generated := range []bool{true, false} {
			if !generated && name != "another place" && !tiertest.Runs(t, tiertest.Proof) {
				continue
			}
			t.Run(fmt.Sprint(name, ", generated ID ", generated), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := NewServers(t, func(_ string, c *upgrade.Config) {
						c.Fleet = namedFleet{c.Fleet, "production"}
						if generated {
							c.MemberID = ""
						}
					}, "a", "b")
					id := f.At("b").Journal().Fleet.Member
					f.Terminate("b")
					f.Upgrade("a", "1.2.0")
					f.Machine("b").Put("1.1.0")
					f.Machine("b").Rewrite(func(j *journal.Journal) { j.Fleet.Rev = 1000; c.origin(&j.Fleet) })
					f.Start("b")
					f.Rest(time.Minute)
					j := f.At("b").Journal().Fleet
					halted := f.Run().Fleet.Halted != ""
					if halted == c.copied || (j.Pinned == "") != c.copied || generated && (j.Member != id) != c.copied {
						t.Errorf("halted: %v; %s has become %+v", halted, id, j)
					}
					if c.copied {
						f.Have("a 1.2.0, b 1.2.0")
					}
				})
			})
		}
	}
}

// NoWayBack was called in staging, which proves nothing about the schema in production.
func TestCopyAnnouncesNoForeignNoWayBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewServers(t, func(_ string, c *upgrade.Config) { c.Fleet = namedFleet{c.Fleet, "production"} }, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Terminate("b")
		f.Machine("b").Rewrite(func(j *journal.Journal) { j.Shut(); j.Fleet.Name = "staging" })
		f.Start("b")
		if f.Rest(time.Minute); f.Run().Fleet.Oldest != "" {
			t.Errorf("production now needs %s", f.Run().Fleet.Oldest)
		}
	})
}

func TestClonesAreNamedUntilTheyRestart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, clones := range [][]string{{"c"}, {"c", "d", "e"}} {
		if len(clones) > 1 && !tiertest.Runs(t, tiertest.Proof) {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			all := append([]string{"a", "b"}, clones...)
			f := NewServers(t, func(_ string, c *upgrade.Config) { c.MemberID = "" }, all...)
			f.Upgrade("a", "1.1.0")
			id := f.At("b").Journal().Fleet.Member
			for _, clone := range clones {
				f.Terminate(clone)
				f.Machine(clone).Rewrite(func(j *journal.Journal) { j.Fleet.Member = id })
				f.Start(clone)
			}
			for range 30 { // the clones take turns with the report
				f.Rest(11 * time.Second)
				s, err := f.At("a").Status(f.Ctx)
				must(t, err)
				sit := situation.Of(&s, s.ObservedAt)
				if wantContains(t, sit.Headline, id+" is several servers"); sit.State != situation.StateDrift ||
					slices.Contains(s.Actions, "commit") {
					t.Fatalf("the state is %s, with the actions %v", sit.State, s.Actions)
				}
			}
			wantContains(t, RefusedFor(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}), reasons.NotFinished).Message, id)
			report, err := f.At("a").Check(f.Ctx, api.CheckOptions{})
			must(t, err)
			i := slices.IndexFunc(report.Checks, func(k api.Check) bool { return k.ID == api.CheckDistinct })
			if i < 0 {
				t.Fatal("check does not report the clones")
			}
			wantContains(t, report.Checks[i].Title, id)

			for _, clone := range clones {
				f.Kill(clone)
				f.Start(clone)
			}
			f.Rest(2*time.Minute + 5*time.Second)
			if s, err := f.At("a").Status(f.Ctx); err != nil || len(s.Members) != len(all) {
				t.Errorf("%d members after the restarts: %v", len(s.Members), err)
			}
			must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		})
	}
}
