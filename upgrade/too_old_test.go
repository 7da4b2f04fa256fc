package upgrade_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

const installOldestFirst = "install a release built with 0.7.0 first"

func wantTooOld(t *testing.T, err error, member string) {
	t.Helper()
	refusal := RefusedFor(t, err, reasons.EarlierVersion)
	if refusal.Member != member || !strings.Contains(refusal.Message+refusal.Remedy, installOldestFirst) {
		t.Errorf("the refusal is about %q, want %q and what to install first: %v", refusal.Member, member, refusal)
	}
}

// withOlderMember returns a cluster of three in which the library of member is too old.
func withOlderMember(t *testing.T, member string) *Cluster {
	return NewClusterWith(t, func(c *Config) {
		c.PeerClient.Transport = OlderLibraryWire{RoundTripper: c.PeerClient.Transport, Member: member}
		if string(c.Cluster.Self()) == member {
			c.Tracking = OlderLibraryStore{Store: c.Tracking}
		}
	}, "m1", "m2", "m3")
}

func stageWithout(f *Cluster, at string, forget ...string) error {
	_, err := f.At(at).Stage(f.Ctx, bytes.NewReader(Packed(f.T, "1.1.0")), api.StageOptions{Size: -1, Forget: forget})
	return err
}

func TestClusterWithATooOldMember(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "staging and the check name it", func(t *testing.T) {
		f := withOlderMember(t, "m3")

		wantTooOld(t, stageWithout(f, "m1"), "m3")

		report, err := f.At("m1").Check(f.Ctx, api.CheckOptions{})
		f.Must(err)
		if check := CheckOf(report.Checks, "m3", api.CheckLibrary); report.Ready || check.Result != api.Fail {
			t.Errorf("ready: %t, with the check %+v", report.Ready, check)
		}
		_, err = f.At("m1").Check(f.Ctx, api.CheckOptions{Skip: []string{api.CheckLibrary}})
		RefusedFor(t, err, reasons.CheckNotSkippable)
	})

	for _, older := range []string{"m3", "m1"} { // a follower, and the leader
		InBubble(t, "the others upgrade and roll back without "+older, func(t *testing.T) {
			f := withOlderMember(t, older)

			f.Must(stageWithout(f, "m2", older))
			_, err := f.At("m2").Start(f.Ctx, StartOptions{}) // the exclusion lasts, and causes no outage
			f.Must(err)
			run := f.Ends()
			f.Rest()
			want := strings.Replace("m1 1.1.0, m2 1.1.0, m3 1.1.0", older+" 1.1.0", older+" 1.0.0", 1)
			if run.Status != tracking.Finished || f.Versions() != want {
				t.Fatalf("%s: %s", f.Versions(), run.FinalState)
			}

			// The older member does not even keep the target.
			f.Machines[older].Put("0.9.0")
			f.At(older).Kill(ErrKilled)
			time.Sleep(time.Minute)
			f.RollsBack("m2", api.RollbackOptions{To: "1.0.0"})
			if want := strings.Replace("m1 1.0.0, m2 1.0.0, m3 1.0.0", older+" 1.0.0", older+" 0.9.0", 1); f.Versions() != want {
				t.Errorf("got %s, want %s", f.Versions(), want)
			}
		})
	}

	InBubble(t, "a member that can take part is not excluded", func(t *testing.T) {
		RefusedFor(t, stageWithout(withOlderMember(t, "m3"), "m1", "m2", "m3"), reasons.NotGone)
	})

	InBubble(t, "a run fails at one that it learns of late, and can be removed", func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) {
			if c.Cluster.Self() == "m3" {
				c.Tracking = OlderLibraryStore{Store: c.Tracking}
			}
		}, "m1", "m2", "m3")

		run := f.UpgradesTo("1.1.0")

		if run.Reason != reasons.EarlierVersion || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("%s: %s", f.Versions(), run.FinalState)
		}
		f.Unstage()
	})
}

func TestFleetSkipsATooOldMember(t *testing.T) {
	InBubble(t, "and it catches up", func(t *testing.T) {
		f := NewSignedServers(t, func(id string, c *Config) {
			if id == "c" && c.Started.Identity.Version == "1.0.0" {
				c.Fleet = OlderLibraryFleet{Fleet: c.Fleet}
			}
		}, "a", "b", "c")

		run := f.Upgrade("a", "1.1.0")

		if !strings.Contains(run.FinalState, "c has a leaderlast older than 0.7.0") {
			t.Errorf("the run has %s", run.FinalState)
		}
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
}

// withoutNumber returns a binary of version whose library is too old.
func withoutNumber(version string) string {
	return strings.Replace(Script(version), features.Label, "waves", 1)
}

func TestTooOldBinaryIsRefused(t *testing.T) {
	InBubble(t, "as a release", func(t *testing.T) {
		p := NewMachine(t).Boot()
		defer p.End()
		release := PackedAs(t, "1.1.0", withoutNumber("1.1.0"))
		if _, err := p.Stage(t.Context(), bytes.NewReader(release), api.StageOptions{Size: -1}); err != nil {
			t.Fatal(err)
		}

		_, err := p.Start(t.Context(), StartOptions{})

		wantTooOld(t, err, "m1")
	})

	InBubble(t, "as a rollback target", func(t *testing.T) {
		m := Swapped(t)
		m.RunToEnd()
		previous := withoutNumber("1.0.0")
		m.ReplaceFile(".kvd.previous", previous)
		m.Rewrite(func(j *journal.Journal) {
			*j = j.Closed()
			j.Kept.Old = archive.DigestOf([]byte(previous))
			j.Observers = nil
		})
		p := m.Boot()
		defer p.End()

		_, err := p.Rollback(t.Context(), api.RollbackOptions{})

		wantTooOld(t, err, "m1")
		if status, err := p.Status(t.Context()); err != nil || status.Rollback.To != "" {
			t.Errorf("the status offers the rollback %+v, %v", status.Rollback, err)
		}
	})
}

// A library that is too old lists no observers in the journal.
func TestNewBinaryRefusesATooOldPredecessor(t *testing.T) {
	for name, c := range map[string]struct {
		edit          func(*journal.Journal)
		wantInstalled string
	}{
		"in an upgrade":              {edit: func(*journal.Journal) {}, wantInstalled: "1.0.0"},
		"without automatic rollback": {edit: func(j *journal.Journal) { j.Guard = nil }, wantInstalled: "1.0.0"},
		"not in a rollback":          {edit: func(j *journal.Journal) { j.FromArchive = true }, wantInstalled: "1.1.0"},
		"not if it catches up": {
			edit:          func(j *journal.Journal) { j.Run = guard.CatchUpPrefix + "1" },
			wantInstalled: "1.1.0",
		},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := Swapped(t)
			m.Rewrite(func(j *journal.Journal) {
				j.Observers = nil
				c.edit(j)
			})

			started, err := m.Start()

			if m.Installed() != c.wantInstalled {
				t.Fatalf("%s is installed, want %s: %v", m.Installed(), c.wantInstalled, err)
			}
			if c.wantInstalled == "1.1.0" {
				GuardOf(started).Trial.End()
				return
			}
			if !errors.Is(err, ErrKilled) || !strings.Contains(err.Error(), installOldestFirst) {
				t.Errorf("got %v, want the restart with what to install first", err)
			}
			restored := m.Boot()
			defer restored.End()
			if failed := restored.Journal().Failed; len(failed) > 0 {
				t.Errorf("the binary is blamed: %+v", failed)
			}
		})
	}
}
