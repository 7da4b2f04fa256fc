package bake_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A scene is a cluster that has been upgraded to 1.1.0 with a bake time of an hour.
type scene struct {
	*enginetest.Cluster
	faults  sync.Map    // "unready MEMBER", "unreadable MEMBER", "record"
	notices chan string // the texts of the notifications that belong to no run
	log     logBuffer
}

var (
	standalone = []string{"m1"}
	three      = []string{"m1", "m2", "m3"}
)

const (
	allNew = "m1 1.1.0, m2 1.1.0, m3 1.1.0"
	allOld = "m1 1.0.0, m2 1.0.0, m3 1.0.0"
)

// play runs story on a scene with the members ids, one minute into the bake time.
func play(t *testing.T, ids []string, story func(*testing.T, *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{notices: make(chan string, 100)}
		s.Cluster = enginetest.NewClusterWith(t, s.configure, ids...)
		s.MustUpgrade("1.1.0")
		s.after(time.Minute)

		story(t, s)
	})
}

// configure connects a starting process to the faults, notices and log of the scene.
func (s *scene) configure(config *upgrade.Config) {
	config.BakeTime = time.Hour
	config.Logger = slog.New(slog.NewTextHandler(&s.log, nil))
	config.Notify = func(_ context.Context, notice upgrade.Notice) error {
		if notice.Run == "" {
			s.notices <- notice.Text
		}
		return nil
	}
	config.Tracking = trackingtest.Faulty(config.Tracking, func(string, string) (bool, error) {
		err := s.fault("record")
		return err == nil, err
	})

	// Only the new release has hooks that can fail.
	if config.Started.Identity.Version == "1.1.0" {
		id := string(config.Cluster.Self())
		config.Ready = func(context.Context) error { return s.fault("unready " + id) }
		config.Readable = func(context.Context, string) error { return s.fault("unreadable " + id) }
	}
}

// fault returns an error while the test has stored name in s.faults.
func (s *scene) fault(name string) error {
	if _, active := s.faults.Load(name); active {
		return errors.New(name)
	}
	return nil
}

// after advances the fake clock by d, and waits until all goroutines are blocked.
func (s *scene) after(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// crash kills the process of a member that many times, two minutes apart.
func (s *scene) crash(id string, times int) {
	for range times {
		s.At(id).Kill(enginetest.ErrKilled)
		s.after(2 * time.Minute) // longer than StartTime: a crash counts whenever it comes
	}
}

// rollbacks returns the number of rollback runs in the history.
func (s *scene) rollbacks() int {
	s.T.Helper()
	history, err := s.At("m1").History(s.Ctx)
	s.Must(err)

	count := 0
	for _, ending := range history {
		if ending.Kind == tracking.KindRollback && ending.Member == "" {
			count++
		}
	}
	return count
}

// wantVersions fails the test unless the members run these versions, after that many rollback runs.
func (s *scene) wantVersions(versions string, rollbacks int) {
	s.T.Helper()
	gotRollbacks := s.rollbacks()
	gotVersions := s.Versions()
	if gotVersions != versions || gotRollbacks != rollbacks {
		s.T.Fatalf("%s after %d rollbacks, want %s after %d; alarm: %q\n%s",
			gotVersions, gotRollbacks, versions, rollbacks, s.alarms(), s.Machines["m1"].Transcript())
	}
}

// alarms returns the texts of all members' alarms from the bake time.
func (s *scene) alarms() string {
	var all string
	for id := range s.Machines {
		if status := s.At(id).Snapshot().Bake; status != nil {
			all += status.Alarm
		}
	}
	return all
}

// wantAlarm fails the test unless an alarm contains text, and the application was notified.
func (s *scene) wantAlarm(text string) {
	s.T.Helper()
	if got := s.alarms(); !strings.Contains(got, text) {
		s.T.Fatalf("the alarm is %q, want it to contain %q", got, text)
	}
	if len(s.notices) == 0 {
		s.T.Fatalf("got no notice, want one for the alarm %q", s.alarms())
	}
}

func (s *scene) wantNoAlarm() {
	s.T.Helper()
	if got := s.alarms(); got != "" {
		s.T.Fatalf("the alarm is %q, want none", got)
	}
}

func TestPasses(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		// The bake time runs on all members at once, from the end of the run.
		status, err := s.At("m2").Status(s.Ctx)
		s.Must(err)
		if status.Status != "finished" {
			t.Fatalf("the run is %s, want finished", status.Status)
		}
		wantEnd := status.Run.FinishedAt.Add(time.Hour)
		for _, member := range status.Members {
			if member.Bake == nil || member.Bake.Until.Sub(wantEnd).Abs() > 10*time.Second {
				t.Fatalf("the bake time of %s is %+v, want it to end at %v", member.ID, member.Bake, wantEnd)
			}
		}

		// It tolerates two crashes, any number of requested exits, and short periods of unreadiness.
		s.crash("m2", 2)
		for range 4 {
			s.At("m3").Guard.AskedToEnd()
			s.crash("m3", 1)

			s.faults.Store("unready m1", true)
			s.after(4 * time.Minute)
			s.faults.Clear()
			s.after(5 * time.Minute)
		}
		s.after(20 * time.Minute)
		if got := s.At("m2").Snapshot().Bake; got != nil {
			t.Errorf("the bake time after an hour is %+v, want none", got)
		}

		// Afterwards, failures cause neither a rollback nor a notice.
		s.crash("m2", 4)
		s.faults.Store("unready m3", true)
		s.after(10 * time.Minute)
		s.wantVersions(allNew, 0)
		if len(s.notices) > 0 {
			t.Errorf("got the notice %q, want none", <-s.notices)
		}
	})
}

func TestCrashLoop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := map[string]struct {
		crashing  []string
		wantAlarm string
	}{
		"one": {
			crashing:  []string{"m2"},
			wantAlarm: "1.1.0 crashed 3 times in its bake time on m2, which rolled back to 1.0.0",
		},
		"two": {
			crashing:  []string{"m1", "m3"},
			wantAlarm: "1.1.0 crashed 3 times in its bake time on m1, which rolled back to 1.0.0",
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			play(t, three, func(t *testing.T, s *scene) {
				// Three crashes roll back all members, in a single run.
				for range 3 {
					for _, id := range tc.crashing {
						s.At(id).Kill(enginetest.ErrKilled)
					}
					s.after(2 * time.Minute)
				}
				s.after(10 * time.Minute)
				s.wantVersions(allOld, 1)
				s.wantAlarm(tc.wantAlarm)

				// The rollback has no bake time.
				s.crash("m2", 4)
				s.wantVersions(allOld, 1)

				// The next upgrade ends the alarm.
				s.MustUpgrade("1.2.0")
				s.wantNoAlarm()
			})
		})
	}
}

func TestRollsBackWithoutTheRecord(t *testing.T) {
	play(t, standalone, func(t *testing.T, s *scene) {
		s.faults.Store("record", true)
		s.crash("m1", 3)
		if got := s.Versions(); got != "m1 1.0.0" {
			t.Fatalf("versions: %s, want m1 1.0.0", got)
		}
		if got := s.At("m1").Guard.PutBackFrom; got != "1.1.0" {
			t.Fatalf("PutBackFrom = %q, want 1.1.0", got)
		}

		// Once the record is back, no rollback run is needed, and the alarm outlasts the bake time.
		s.faults.Clear()
		s.after(2 * time.Hour)
		s.wantVersions("m1 1.0.0", 0)
		s.wantAlarm("rolled back to 1.0.0")
	})
}

// A member that has just started often cannot read the record yet. The others run the bad release until it can.
func TestAsksAgainSoon(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		// The third crash comes during an outage of the record.
		s.crash("m2", 2)
		s.faults.Store("record", true)
		s.At("m2").Kill(enginetest.ErrKilled)
		s.after(8 * time.Second)
		s.wantAlarm("no rollback can begin while the record cannot be read")

		s.faults.Clear()
		s.after(6 * time.Second)
		if got := s.Machines["m1"].Run().Kind; got != tracking.KindRollback {
			t.Errorf("the run's kind is %q, want a rollback; the alarm: %s", got, s.alarms())
		}
	})
}

func TestStaysUnhealthy(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		s.after(57 * time.Minute) // a streak that begins within the bake time extends it
		s.faults.Store("unready m3", true)
		s.after(10 * time.Minute)

		s.wantVersions(allOld, 1)
		const want = "the bake time (1.1.0 has not been ready on m3 for 5m0s)"
		if got := s.Machines["m1"].Run().By; got != want {
			t.Errorf("the rollback was requested by %q, want %q", got, want)
		}
	})
}

func TestUnhealthyWithoutTheRecord(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		// During an outage of the record, unreadiness only raises the alarm.
		s.faults.Store("record", true)
		s.faults.Store("unready m3", true)
		s.after(20 * time.Minute)
		s.wantAlarm("the record could not be read")

		// An application needs a moment after its database is back.
		s.faults.Delete("record")
		s.after(2 * time.Minute)
		s.faults.Clear()
		s.after(10 * time.Minute)
		s.wantVersions(allNew, 0)
		s.wantNoAlarm()
	})
}

func TestOnlyTheAlarm(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	obstacles := []struct {
		reason string
		create func(*scene) // prevents the rollback of m2
	}{
		{
			reason: "1.0.0 cannot read the data any more",
			create: func(s *scene) { s.Must(s.At("m2").Guard.NoWayBack(s.Ctx)) },
		},
		{
			reason: "1.0.0 cannot read the data: unreadable m2",
			create: func(s *scene) { s.faults.Store("unreadable m2", true) },
		},
		{
			reason: "signed by STOLEN, which is not trusted any more",
			create: func(s *scene) {
				previous := archive.DigestOf([]byte(enginetest.Script("1.0.0")))
				s.Must(s.At("m2").EditJournal(func(j *journal.Journal) { j.Install(previous, []string{"STOLEN"}) }))
			},
		},
	}
	for _, obstacle := range obstacles {
		t.Run("crashes/"+obstacle.reason, func(t *testing.T) {
			play(t, three, func(t *testing.T, s *scene) {
				obstacle.create(s)
				s.after(time.Minute)

				s.crash("m2", 4)
				s.after(7 * time.Minute)

				s.wantVersions(allNew, 0)
				s.wantAlarm(obstacle.reason)
			})
		})

		t.Run("unhealthy/"+obstacle.reason, func(t *testing.T) {
			play(t, three, func(t *testing.T, s *scene) {
				obstacle.create(s)
				s.after(time.Minute)

				s.faults.Store("unready m3", true) // m3 could roll back, but m2 cannot
				s.after(7 * time.Minute)

				s.wantVersions(allNew, 0)
				s.wantAlarm("it is not rolled back")
			})
		})
	}
}

func TestRolledBackOnce(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, func(t *testing.T, s *scene) {
		// An operator cancels the automatic rollback as soon as it begins.
		isRollback := func(r runstate.Run) bool { return r.Kind == tracking.KindRollback }
		s.Once(isRollback, func() {
			go s.At("m1").Unstage(s.Ctx, api.UnstageOptions{By: "jane"})
		})

		s.crash("m2", 3)
		s.after(30 * time.Minute)

		versionOfM3 := s.Machines["m3"].Installed() // its turn races with the cancellation
		s.wantVersions("m1 1.1.0, m2 1.0.0, m3 "+versionOfM3, 1)
		s.wantAlarm("is not retried")
	})
}

func TestCommitEndsIt(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		// While a member is down, the commit is refused, and the bake time continues.
		s.SetDowntime(10 * time.Minute)
		s.crash("m3", 1)
		enginetest.RefusedFor(t, s.At("m1").Commit(s.Ctx, api.CommitOptions{}), "Baking")
		s.SetDowntime(time.Second)
		s.after(10 * time.Minute)
		if !s.At("m2").Guard.Observed() {
			t.Fatal("a commit that was refused has ended the bake time")
		}

		// With all members up, it ends on each of them before the commit is written.
		isCommitted := func(r runstate.Run) bool { return !r.Committed.IsZero() }
		s.Once(isCommitted, func() {
			for _, id := range three {
				if s.At(id).Guard.Observed() {
					t.Errorf("%s still bakes when the commit is written", id)
				}
			}
		})
		s.Must(s.At("m1").Commit(s.Ctx, api.CommitOptions{}))

		// Crashes no longer roll back.
		s.crash("m2", 4)
		s.wantVersions(allNew, 0)
	})
}

// Each start sets its own bake time. The next upgrade is not rolled back for a failure of the previous one.
func TestNextUpgrade(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, func(t *testing.T, s *scene) {
		s.crash("m2", 2)

		// 1.2.0 has no bake time, so crashes after its watch do not roll it back.
		enginetest.Stage(t, s.At("m1"), "1.2.0")
		_, err := s.At("m1").Start(s.Ctx, upgrade.StartOptions{BakeTime: -1})
		s.Must(err)
		s.Ends()
		s.after(11 * time.Minute)
		s.crash("m2", 4)
		s.wantVersions("m1 1.2.0, m2 1.2.0, m3 1.2.0", 0)

		// 1.3.0 has the configured bake time again.
		s.MustUpgrade("1.3.0")
		s.crash("m2", 3)
		s.after(10 * time.Minute)
		s.wantVersions("m1 1.2.0, m2 1.2.0, m3 1.2.0", 1)
	})
}

// After a rollback by the watchdog, the previous binary continues the bake time from the journal.
func TestAfterRollbackByWatchdog(t *testing.T) {
	play(t, standalone, func(t *testing.T, s *scene) {
		s.crash("m1", 3)
		s.Must(s.At("m1").EditJournal(func(j *journal.Journal) { j.Bake.Running = false }))
		s.after(5 * time.Minute)

		s.wantVersions("m1 1.0.0", 0)
		s.wantAlarm("rolled back to 1.0.0")
	})
}

func TestCrashesWhileTheNextTurnPrepares(t *testing.T) {
	claimTurn := func(j *journal.Journal) {
		*j = j.Closed()
		j.Phase = journal.PhaseClaimed
	}

	play(t, standalone, func(t *testing.T, s *scene) {
		for range 3 {
			s.Must(s.At("m1").EditJournal(claimTurn))
			s.crash("m1", 1)
		}

		s.wantVersions("m1 1.0.0", 0)
	})
}

// An automatic rollback is attempted only once, but the rollback of an earlier run does not count.
func TestCanaryAfterAnEarlierRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, func(t *testing.T, s *scene) {
		s.MustRollBackTo("1.0.0")
		enginetest.Stage(t, s.At("m1"), "1.1.0")
		_, err := s.At("m1").Start(s.Ctx, upgrade.StartOptions{PauseAfter: 1})
		s.Must(err)
		s.after(2 * time.Minute)

		for _, id := range three {
			s.faults.Store("unready "+id, true)
		}
		s.after(15 * time.Minute)

		s.wantVersions(allOld, 2)
	})
}
