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
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A scene is a fleet that has been upgraded to 1.1.0 with a bake time of an hour.
type scene struct {
	*enginetest.Cluster
	faults  sync.Map // "unready MEMBER", "unreadable MEMBER", "record"
	notices chan string
	log     logBuffer
}

var three = []string{"m1", "m2", "m3"}

func (s *scene) fault(name string) error {
	if _, is := s.faults.Load(name); is {
		return errors.New(name)
	}
	return nil
}

func play(t *testing.T, ids []string, story func(*testing.T, *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{notices: make(chan string, 100)}
		s.Cluster = enginetest.NewClusterWith(t, func(c *upgrade.Config) {
			id := string(c.Cluster.Self())
			c.BakeTime, c.Logger = time.Hour, slog.New(slog.NewTextHandler(&s.log, nil))
			c.Notify = func(_ context.Context, n upgrade.Notice) error {
				if n.Run == "" {
					s.notices <- n.Text
				}
				return nil
			}
			c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) { return s.fault("record") == nil, s.fault("record") })
			if c.Started.Identity.Version == "1.1.0" {
				c.Ready = func(context.Context) error { return s.fault("unready " + id) }
				c.Readable = func(context.Context, string) error { return s.fault("unreadable " + id) }
			}
		}, ids...)
		s.MustUpgrade("1.1.0")
		s.after(time.Minute)
		story(t, s)
	})
}

func (s *scene) after(d time.Duration) { time.Sleep(d); synctest.Wait() }

func (s *scene) crash(id string, times int) {
	for range times {
		s.At(id).Kill(enginetest.ErrKilled)
		s.after(2 * time.Minute) // longer than StartTime: a crash counts whenever it comes
	}
}

// runs fails unless the members run these versions, after so many rollback runs.
func (s *scene) runs(versions string, rollbacks int) {
	s.T.Helper()
	history, err := s.At("m1").History(s.Ctx)
	s.Must(err)
	n := 0
	for _, e := range history {
		if e.Kind == tracking.KindRollback && e.Member == "" {
			n++
		}
	}
	if got := s.Versions(); got != versions || n != rollbacks {
		s.T.Fatalf("%s after %d rollbacks, want %s after %d; alarm: %q\n%s", got, n, versions, rollbacks, s.alarms(),
			s.Machines["m1"].Transcript())
	}
}

func (s *scene) alarms() (all string) {
	for id := range s.Machines {
		if b := s.At(id).Snapshot().Bake; b != nil {
			all += b.Alarm
		}
	}
	return all
}

func (s *scene) alarmed(text string) {
	s.T.Helper()
	if !strings.Contains(s.alarms(), text) || len(s.notices) == 0 {
		s.T.Fatalf("the alarm is %q with %d notices, want %q", s.alarms(), len(s.notices), text)
	}
}

const (
	allNew = "m1 1.1.0, m2 1.1.0, m3 1.1.0"
	allOld = "m1 1.0.0, m2 1.0.0, m3 1.0.0"
)

func TestPasses(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		status, err := s.At("m2").Status(s.Ctx)
		s.Must(err)
		for _, m := range status.Members { // all at once, from the end of the run
			if status.Status != "finished" || m.Bake == nil || (m.Bake.Until.Sub(*status.Run.FinishedAt)-time.Hour).Abs() > 10*time.Second {
				t.Fatalf("%s at %v: %+v", status.Status, status.Run.FinishedAt, m.Bake)
			}
		}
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
		if b := s.At("m2").Snapshot().Bake; b != nil {
			t.Errorf("it still bakes: %+v", b)
		}
		s.crash("m2", 4)
		s.faults.Store("unready m3", true)
		s.after(10 * time.Minute)
		if s.runs(allNew, 0); len(s.notices) > 0 {
			t.Error(<-s.notices)
		}
	})
}

func TestCrashLoop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, members := range map[string][]string{"one": {"m2"}, "two": {"m1", "m3"}} {
		t.Run(name, func(t *testing.T) {
			play(t, three, func(t *testing.T, s *scene) {
				for range 3 {
					for _, id := range members {
						s.At(id).Kill(enginetest.ErrKilled)
					}
					s.after(2 * time.Minute)
				}
				s.after(10 * time.Minute)
				s.runs(allOld, 1)
				s.alarmed("1.1.0 crashed 3 times in its bake time on " + members[0] + ", which rolled back to 1.0.0")
				s.crash("m2", 4) // the rollback has no bake time
				s.runs(allOld, 1)
				s.MustUpgrade("1.2.0")
				if s.alarms() != "" {
					t.Error(s.alarms())
				}
			})
		})
	}
}

func TestRollsBackWithoutTheRecord(t *testing.T) {
	play(t, three[:1], func(t *testing.T, s *scene) {
		s.faults.Store("record", true)
		s.crash("m1", 3)
		if started := s.At("m1").Guard; s.Versions() != "m1 1.0.0" || started.PutBackFrom != "1.1.0" {
			t.Fatalf("%s, put back from %q", s.Versions(), started.PutBackFrom)
		}
		s.faults.Clear()
		s.after(2 * time.Hour)
		s.runs("m1 1.0.0", 0)
		s.alarmed("rolled back to 1.0.0")
	})
}

// A member that has just started often cannot read the record yet. The others run the bad release until it can.
func TestAsksAgainSoon(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		s.crash("m2", 2)
		s.faults.Store("record", true)
		s.At("m2").Kill(enginetest.ErrKilled)
		s.after(8 * time.Second)
		s.alarmed("no rollback can begin while the record cannot be read")
		s.faults.Clear()
		if s.after(6 * time.Second); s.Machines["m1"].Run().Kind != tracking.KindRollback {
			t.Errorf("no rollback has begun; the alarm: %s", s.alarms())
		}
	})
}

func TestStaysUnhealthy(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		s.after(57 * time.Minute) // a streak that begins within the bake time extends it
		s.faults.Store("unready m3", true)
		s.after(10 * time.Minute)
		s.runs(allOld, 1)
		if by := s.Machines["m1"].Run().By; by != "the bake time (1.1.0 has not been ready on m3 for 5m0s)" {
			t.Errorf("by %s", by)
		}
	})
}

func TestUnhealthyWithoutTheRecord(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		s.faults.Store("record", true)
		s.faults.Store("unready m3", true)
		s.after(20 * time.Minute)
		s.alarmed("the record could not be read")
		s.faults.Delete("record")
		s.after(2 * time.Minute) // an application needs a moment after its database is back
		s.faults.Clear()
		s.after(10 * time.Minute)
		if s.runs(allNew, 0); s.alarms() != "" {
			t.Error(s.alarms())
		}
	})
}

func TestOnlyTheAlarm(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for want, prepare := range map[string]func(s *scene){
		"1.0.0 cannot read the data any more":       func(s *scene) { s.Must(s.At("m2").Guard.NoWayBack(s.Ctx)) },
		"1.0.0 cannot read the data: unreadable m2": func(s *scene) { s.faults.Store("unreadable m2", true) },
		"signed by STOLEN, which is not trusted any more": func(s *scene) {
			s.Must(s.At("m2").EditJournal(func(j *journal.Journal) {
				j.Install(archive.DigestOf([]byte(enginetest.Script("1.0.0"))), []string{"STOLEN"})
			}))
		},
	} {
		for _, fault := range []string{"crashes", "unhealthy"} {
			t.Run(fault+"/"+want, func(t *testing.T) {
				play(t, three, func(t *testing.T, s *scene) {
					prepare(s)
					if s.after(time.Minute); fault == "crashes" {
						s.crash("m2", 4)
					} else {
						s.faults.Store("unready m3", true) // m3 could roll back, but m2 cannot
						want = "it is not rolled back"
					}
					s.after(7 * time.Minute)
					s.runs(allNew, 0)
					s.alarmed(want)
				})
			})
		}
	}
}

func TestRolledBackOnce(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, func(t *testing.T, s *scene) {
		s.Once(func(r tracking.Run) bool { return r.Kind == tracking.KindRollback }, func() {
			go s.At("m1").Unstage(s.Ctx, upgrade.UnstageOptions{By: "jane"})
		})
		s.crash("m2", 3)
		s.after(30 * time.Minute)
		s.runs("m1 1.1.0, m2 1.0.0, m3 "+s.Machines["m3"].Installed(), 1) // its turn races with the cancellation
		s.alarmed("is not retried")
	})
}

func TestCommitEndsIt(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		s.SetDowntime(10 * time.Minute)
		s.crash("m3", 1)
		enginetest.RefusedFor(t, s.At("m1").Commit(s.Ctx, upgrade.CommitOptions{}), "Baking")
		s.SetDowntime(time.Second)
		s.after(10 * time.Minute)
		if !s.At("m2").Guard.Observed() {
			t.Fatal("a commit that was refused has ended the bake time")
		}
		s.Once(func(r tracking.Run) bool { return !r.Committed.IsZero() }, func() {
			for _, id := range three {
				if s.At(id).Guard.Observed() {
					t.Errorf("%s still bakes when the commit is written", id)
				}
			}
		})
		s.Must(s.At("m1").Commit(s.Ctx, upgrade.CommitOptions{}))
		s.crash("m2", 4)
		s.runs(allNew, 0)
	})
}

// Each start sets its own bake time. The next upgrade is not rolled back for a failure of the previous one.
func TestNextUpgrade(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, func(t *testing.T, s *scene) {
		s.crash("m2", 2)
		enginetest.Stage(t, s.At("m1"), "1.2.0")
		_, err := s.At("m1").Start(s.Ctx, upgrade.StartOptions{BakeTime: -1})
		s.Must(err)
		s.Ends()
		s.after(11 * time.Minute)
		s.crash("m2", 4)
		s.runs("m1 1.2.0, m2 1.2.0, m3 1.2.0", 0)
		s.MustUpgrade("1.3.0")
		s.crash("m2", 3)
		s.after(10 * time.Minute)
		s.runs("m1 1.2.0, m2 1.2.0, m3 1.2.0", 1)
	})
}

// After a rollback by the watchdog, the previous binary continues the bake time from the journal.
func TestAfterRollbackByWatchdog(t *testing.T) {
	play(t, three[:1], func(t *testing.T, s *scene) {
		s.crash("m1", 3)
		s.Must(s.At("m1").EditJournal(func(j *journal.Journal) { j.Bake.Running = false }))
		s.after(5 * time.Minute)
		s.runs("m1 1.0.0", 0)
		s.alarmed("rolled back to 1.0.0")
	})
}

func TestCrashesWhileTheNextTurnPrepares(t *testing.T) {
	play(t, three[:1], func(t *testing.T, s *scene) {
		for range 3 {
			s.Must(s.At("m1").EditJournal(func(j *journal.Journal) { *j = j.Closed(); j.Phase = journal.PhaseClaimed }))
			s.crash("m1", 1)
		}
		s.runs("m1 1.0.0", 0)
	})
}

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
		s.runs(allOld, 2)
	})
}
