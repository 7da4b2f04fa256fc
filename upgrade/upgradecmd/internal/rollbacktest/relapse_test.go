package rollbacktest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// awaitInstalled returns the first member that has version, as soon as it has started it.
func (s *scene) awaitInstalled(version string, ids ...string) string {
	for {
		has := func(id string) bool { return s.at(id).Guard.Identity.Version == version }
		if i := slices.IndexFunc(ids, has); i >= 0 {
			return ids[i]
		}
		s.after(100 * time.Millisecond)
	}
}

// failLastTrial lets the run in progress install version on all members, and then crashes the last one in its trial.
func (s *scene) failLastTrial(version string) {
	pending, last := slices.Clone(s.ids), ""
	for len(pending) > 0 {
		last = s.awaitInstalled(version, pending...)
		pending = slices.DeleteFunc(pending, func(id string) bool { return id == last })
	}

	for s.machine(last).Installed() == version {
		s.after(2 * time.Second)
		s.kill(last)
	}
}

// relapses are the ways in which 1.1.0 runs again after it was left under its alarm.
var relapses = map[string]func(*scene){
	"the rollback fails its trial": func(s *scene) {
		s.want(0, "rollback --watch=false")
		s.failLastTrial("1.0.0")
		s.after(time.Second)
	},
	"the fix is rolled back in its trial": func(s *scene) {
		s.want(0, "stage "+s.release("1.2.0"))
		s.want(0, "start")
		s.awaitInstalled("1.2.0", s.ids...)
		s.after(3 * time.Second)
		s.run("rollback --now --watch")
	},
	"the fix is rolled back later": func(s *scene) {
		s.install("1.2.0")
		s.run("rollback --watch")
	},
	"the fix keeps crashing": func(s *scene) {
		s.install("1.2.0")
		s.keepCrashing("m1")
	},
}

// slowRecord is like vouching. Its writes take so long that an analysis ends between a cancelled trial and the next turn.
var slowRecord = enginetest.App{
	Edit:    vouching.Edit,
	Latency: func(*enginetest.Replica) time.Duration { return 300 * time.Millisecond },
}

func TestAlarmReturnsWithItsRelease(t *testing.T) {
	for name, relapse := range relapses {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, slowRecord, func(s *scene) {
				s.installUnderAlarm("1.1.0")
				relapse(s)

				s.after(15 * time.Minute)
				got := s.run("status --exit-code")
				if got.code == 0 || !strings.Contains(got.output, "severity=critical") {
					s.t.Fatal("the status is not critical")
				}
				if !strings.Contains(got.output, "raised an alarm: on ") {
					s.t.Fatal("the status does not show the alarm")
				}
			})
		})
	}
}

func TestLastGoodReleaseOutlastsARelapse(t *testing.T) {
	for name, relapse := range relapses {
		t.Run(name, func(t *testing.T) {
			play(t, []layout{standalone}, slowRecord, func(s *scene) {
				s.installUnderAlarm("1.1.0")
				relapse(s)

				s.behave(flaky("1.1.0", "1.3.0"))
				s.run(s.release("1.3.0"))
				s.after(3 * time.Minute)
				s.want(alarm, "status --exit-code", "compared with 1.0.0")

				s.want(0, "rollback --to 1.0.0 --skip-check failed-before --watch") // it may have failed a trial
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestResumeAcceptsARelapse(t *testing.T) {
	for name, relapse := range relapses {
		t.Run(name, func(t *testing.T) {
			play(t, []layout{standalone}, slowRecord, func(s *scene) {
				s.installUnderAlarm("1.1.0")
				relapse(s)
				s.after(time.Minute)

				s.want(0, "resume")
				s.after(2 * time.Minute)
				s.reboot("m1")
				s.after(2 * time.Minute)
				if strings.Contains(s.run("status").output, "raised an alarm: on ") {
					s.t.Error("the accepted finding has raised the alarm again")
				}
			})
		})
	}
}

// Without clients, a fix ends its observation unproven. Its successor is still compared with the last good release.
func TestLastGoodBaselineOutlastsAnUnprovenFix(t *testing.T) {
	play(t, []layout{standalone}, enginetest.App{}, func(s *scene) {
		s.installUnderAlarm("1.1.0")
		s.behave(func(request) int { return 0 })
		s.install("1.2.0")
		s.after(15 * time.Minute)

		s.behave(flaky("1.2.0", "1.3.0"))
		s.after(5 * time.Minute)
		s.run(s.release("1.3.0"))
		s.after(2 * time.Minute)
		s.want(alarm, "status --exit-code", "compared with 1.0.0")
	})
}
