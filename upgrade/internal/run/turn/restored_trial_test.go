package turn_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A lateFailure is a cluster in the bake time of 1.1.0, whose previous version 1.0.0 may no longer work.
type lateFailure struct {
	*enginetest.Cluster
	previousUnready atomic.Bool
	releaseUnready  atomic.Bool
	recordAway      atomic.Bool

	mu      sync.Mutex
	notices []string // the texts of the alarms that the application has received
}

// newLateFailure returns the members ids, one minute into the bake time. edit may be nil.
func newLateFailure(t *testing.T, edit func(*upgrade.Config), ids ...string) *lateFailure {
	s := &lateFailure{}
	s.Cluster = enginetest.NewClusterWith(t, func(c *upgrade.Config) {
		s.configure(c)
		if edit != nil {
			edit(c)
		}
	}, ids...)
	s.MustUpgrade("1.1.0")
	s.after(time.Minute)
	return s
}

func (s *lateFailure) configure(c *upgrade.Config) {
	unready := &s.releaseUnready
	if c.Started.Identity.Version == "1.0.0" {
		unready = &s.previousUnready
	}

	c.BakeTime = time.Hour
	c.ConfirmTimeout = 2 * time.Minute
	c.Ready = func(context.Context) error {
		if unready.Load() {
			return errors.New("unknown key region")
		}
		return nil
	}
	c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
		if s.recordAway.Load() {
			return false, errors.New("the record is away")
		}
		return true, nil
	})
	c.Notify = func(_ context.Context, notice upgrade.Notice) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if notice.Type == "bake.alarm" {
			s.notices = append(s.notices, notice.Text)
		}
		return nil
	}
}

// after advances the fake clock by d, and waits until all goroutines are blocked.
func (s *lateFailure) after(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// crash kills the process of a member that many times, each two seconds after its start.
func (s *lateFailure) crash(id string, times int) {
	for range times {
		s.At(id).Kill(enginetest.ErrKilled)
		s.after(3 * time.Second)
	}
}

// rollBackLocally crashes the release on a member until that has restored the previous binary.
func (s *lateFailure) rollBackLocally(id string) {
	s.T.Helper()
	s.crash(id, 3)
	if got := s.Machines[id].Installed(); got != "1.0.0" {
		s.T.Fatalf("%s has %s after three crashes, want 1.0.0", id, got)
	}
}

func (s *lateFailure) wantVersions(want string) {
	s.T.Helper()
	if got := s.Versions(); got != want {
		s.T.Fatalf("versions: %s, want %s\n%s", got, want, s.Machines["m1"].Transcript())
	}
}

func (s *lateFailure) status() api.Status {
	s.T.Helper()
	status, err := s.At("m1").Status(s.Ctx)
	s.Must(err)
	return status
}

// wantReturnReported checks that the status and exactly one notification report a return because of why.
func (s *lateFailure) wantReturnReported(why string) {
	s.T.Helper()
	status := s.status()
	summary := situation.Of(&status, status.ObservedAt)
	reportsReturn := func(f situation.Finding) bool {
		return f.Severity == situation.Critical && strings.Contains(f.Detail, why)
	}
	if !slices.ContainsFunc(summary.Findings, reportsReturn) {
		s.T.Errorf("no critical finding has %q: %+v", why, summary.Findings)
	}
	if status.RolledBack != "" {
		s.T.Errorf("the status reports %s as rolled back", status.RolledBack)
	}
	for _, step := range summary.Next {
		if slices.Contains(step.Command, "rollback") {
			s.T.Errorf("the status advises a rollback to the binary that has failed: %+v", step)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.Count(strings.Join(s.notices, "\n"), why) != 1 {
		s.T.Errorf("want one notification with %q, got %q", why, s.notices)
	}
}

func TestReturnsOnceIfTheRestoredBinaryExits(t *testing.T) {
	const why = "1.0.0 exited 3 times at its start"
	withoutBakeTime := func(c *upgrade.Config) {
		c.BakeTime = 0
		c.Readable = upgrade.AlwaysReadable
	}

	for name, edit := range map[string]func(*upgrade.Config){"in a bake time": nil, "in a watch": withoutBakeTime} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			s := newLateFailure(t, edit, "m1")
			s.rollBackLocally("m1")

			s.crash("m1", 3)
			s.wantVersions("m1 1.1.0")

			// Further crashes only keep the alarm raised.
			for range 6 {
				s.crash("m1", 1)
				s.wantVersions("m1 1.1.0")
			}
			s.after(time.Minute)
			s.wantReturnReported(why)

			// The operator accepts that.
			s.Must(s.At("m1").Resume(s.Ctx, api.PauseOptions{}))
			s.after(time.Minute)
			if alarms := s.status().Alarms; len(alarms) > 0 {
				t.Errorf("alarms after resume: %+v", alarms)
			}
		})
	}
}

func TestReturnsFromARestoredBinaryThatIsNeverReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLateFailure(t, nil, "m1", "m2", "m3")
		s.previousUnready.Store(true)
		s.Out = nil
		s.rollBackLocally("m2")

		s.after(5 * time.Minute)

		s.wantVersions("m1 1.1.0, m2 1.1.0, m3 1.1.0")
		s.wantReturnReported("1.0.0 was not healthy: is not ready: unknown key region")
		if run := s.Machines["m1"].Run(); run.Kind == tracking.KindRollback || len(s.Out) > 0 {
			t.Errorf("the other members have followed: the run is a %s, and %v have restarted", run.Kind, s.Out)
		}
	})
}

// The control loop runs until the return asks it to stop. In between, it must neither end the trial, which would keep
// the accepted binary from starting, nor tidy the journal.
func TestLoopLeavesAReturnAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLateFailure(t, nil, "m1")
		s.previousUnready.Store(true)
		s.rollBackLocally("m1")
		restored := s.At("m1").Guard

		s.Must(restored.FailRestored(s.Ctx, journal.CauseUnready.Failure("is not ready")))
		s.after(time.Second)

		select {
		case <-restored.Trial.Over:
			t.Error("the loop has ended the trial")
		default:
		}
		if phase := restored.Journal.Now().Phase; phase != journal.PhaseReturning {
			t.Errorf("the journal has the phase %q", phase)
		}
	})
}

// The watch of a run ends with the rollback of its member, so the return has to begin it again.
func TestReturnsDuringTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		s := &lateFailure{}
		s.Cluster = enginetest.NewClusterWith(t, func(c *upgrade.Config) {
			s.configure(c)
			c.BakeTime = 0
		}, "m1", "m2", "m3")
		s.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		s.after(2 * time.Minute)
		s.rollBackLocally("m2")

		s.crash("m2", 3)
		s.after(time.Minute)

		s.wantVersions("m1 1.0.0, m2 1.1.0, m3 1.0.0")
		if alarms := s.status().Alarms; !situation.AlarmOn(alarms, "1.0.0") {
			t.Errorf("alarms: %+v, want one for the return", alarms)
		}
		if !s.At("m2").Guard.Observed() {
			t.Error("the binary is no longer observed, so no watchdog would restart it")
		}
	})
}

func TestRestoredBinaryStays(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	stories := map[string]func(*lateFailure){
		"once it has stayed ready": func(s *lateFailure) {
			s.after(15 * time.Second)
			s.crash("m1", 6)
		},
		"after requested stops": func(s *lateFailure) {
			for range 6 {
				s.At("m1").Guard.AskedToEnd()
				s.crash("m1", 1)
			}
		},
		"while it is still starting": func(s *lateFailure) {
			s.previousUnready.Store(true)
			for range 10 {
				s.At("m1").Guard.StillStarting()
				s.after(time.Minute)
			}
		},
		"in an outage of the record": func(s *lateFailure) {
			s.previousUnready.Store(true)
			s.recordAway.Store(true)
			s.after(10 * time.Minute)
			s.recordAway.Store(false)
		},
		"after NoWayBack": func(s *lateFailure) {
			s.Must(s.At("m1").Guard.NoWayBack(s.Ctx))
			s.crash("m1", 6)
		},
		"if the newer binary was changed": func(s *lateFailure) {
			s.Machines["m1"].ReplaceFile(".kvd.previous", enginetest.Script("1.2.0"))
			s.crash("m1", 6)
		},
	}
	for name, story := range stories {
		enginetest.InBubble(t, name, func(t *testing.T) {
			s := newLateFailure(t, nil, "m1")
			s.rollBackLocally("m1")

			story(s)

			s.wantVersions("m1 1.0.0")
		})
	}
}

// A liveness probe may stop each start before its deadline.
func TestStopsOfAnOverdueRestoredBinaryCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLateFailure(t, nil, "m1")
		s.previousUnready.Store(true)
		s.rollBackLocally("m1")

		for range 3 {
			s.after(time.Minute)
			s.At("m1").Guard.AskedToEnd()
			s.crash("m1", 1)
		}

		s.wantVersions("m1 1.1.0")
	})
}

func TestNoReturnToADistrustedRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	wantNoReturn := func(s *lateFailure) {
		s.T.Helper()
		s.rollBackLocally("m1")
		s.crash("m1", 6)
		s.wantVersions("m1 1.0.0")
	}

	enginetest.InBubble(t, "revoked", func(t *testing.T) {
		s := newLateFailure(t, nil, "m1")
		release := archive.DigestOf([]byte(enginetest.Script("1.1.0")))
		s.Must(s.At("m1").EditJournal(func(j *journal.Journal) { j.Install(release, []string{"STOLEN"}) }))

		wantNoReturn(s)
	})

	enginetest.InBubble(t, "withdrawn", func(t *testing.T) {
		site := enginetest.NewSite(t)
		site.Publish("1.1.0")
		s := &lateFailure{}
		s.Cluster = enginetest.NewClusterWith(t, func(c *upgrade.Config) {
			s.configure(c)
			site.Follow(c)
			c.BakeTime = 24 * time.Hour
		}, "m1")
		s.MustUpgrade("1.1.0")

		site.Edit("1.1.0", func(r *feed.Release) { r.Withdrawn = "loses data" })
		s.after(8 * time.Hour)

		wantNoReturn(s)
	})
}

// A rollback run has a trial of its own, after which the release's crashes must not restore the same binary again.
func TestFailedRollbackRunIsTheOnlyAttempt(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		s := newLateFailure(t, nil, "m1")
		s.releaseUnready.Store(true)
		s.after(limits.MaxUnready + 8*time.Second) // within the trial of the rollback that the bake time requests
		s.wantVersions("m1 1.0.0")

		s.crash("m1", 3)
		s.after(time.Minute)

		s.wantVersions("m1 1.1.0")
		if run := s.Machines["m1"].Run(); run.Kind != tracking.KindRollback || run.Status != tracking.Failed {
			t.Fatalf("the run is a %s that is %s, want a failed rollback", run.Kind, run.Status)
		}
		s.wantReturnReported("returned to it and stays there: 1.0.0 exited 3 times")

		for range 6 {
			s.crash("m1", 1)
			s.wantVersions("m1 1.1.0")
		}
	})
}

func TestFleetDoesNotFightTheReturn(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		var settingChanged atomic.Bool // on b
		fleet := enginetest.NewServers(t, func(id string, c *upgrade.Config) {
			c.BakeTime = time.Hour
			c.ConfirmTimeout = 2 * time.Minute
			refusesSetting := id == "b" && c.Started.Identity.Version == "1.0.0"
			c.Ready = func(context.Context) error {
				if refusesSetting && settingChanged.Load() {
					return errors.New("unknown key region")
				}
				return nil
			}
		}, "a", "b", "c")
		fleet.Upgrade("a", "1.1.0")
		settingChanged.Store(true)
		crash := func(id string) {
			for range 3 {
				fleet.At(id).Kill(enginetest.ErrKilled)
				fleet.Rest(3 * time.Second)
			}
		}

		// The return of one member changes nothing for the others.
		crash("b")
		fleet.Have("a 1.1.0, b 1.0.0, c 1.1.0")
		fleet.Rest(5 * time.Minute)
		fleet.Have("a 1.1.0, b 1.1.0, c 1.1.0")

		// Another member can still request a rollback. The one that has returned fails its turn, and then stays.
		crash("c")
		fleet.Rest(10 * time.Minute)
		boots := fleet.Machine("b").Boots
		fleet.Rest(2 * time.Hour)
		if run := fleet.Run(); run.Kind != tracking.KindRollback {
			t.Errorf("the run is a %s, want the rollback that c has requested", run.Kind)
		}
		if got := fleet.Machine("b").Installed(); got != "1.1.0" {
			t.Errorf("b has %s, want 1.1.0", got)
		}
		if restarts := fleet.Machine("b").Boots - boots; restarts > 0 {
			t.Errorf("b has restarted %d more times", restarts)
		}
	})
}
