package rollbacktest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// installUnderAlarm installs a release that begins to fail a third of its requests after the run.
func (s *scene) installUnderAlarm(version string) {
	s.t.Helper()
	s.install(version)
	s.behave(flaky(version))
	s.after(2 * time.Minute)
	s.want(alarm, "status --exit-code")
}

// installBrokenFixes replaces 1.1.0, which is under an alarm, with releases that have the same fault. Nothing may hold or
// undo those runs.
func (s *scene) installBrokenFixes(versions ...string) {
	s.t.Helper()
	s.installUnderAlarm("1.1.0")
	s.behave(flaky(append(versions, "1.1.0")...))
	for _, version := range versions {
		if got := s.run(s.release(version)); got.code != 0 && got.code != alarm {
			s.t.Fatalf("the upgrade to %s has exited with %d", version, got.code)
		}
		s.after(time.Minute)
		s.wantVersions(version)
	}
}

// keeps reports whether every member has the binary of version.
func (s *scene) keeps(version string) bool {
	return !slices.ContainsFunc(s.ids, func(id string) bool { return !slices.Contains(s.at(id).Binaries.OnDisk(), version) })
}

func TestBrokenFixStaysUnderTheAlarm(t *testing.T) {
	for name, fixes := range map[string][]string{"one": {"1.2.0"}, "three": {"1.2.0", "1.3.0", "1.4.0"}} {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, vouching, func(s *scene) {
				s.installBrokenFixes(fixes...)
				s.want(alarm, "status --exit-code", "compared with 1.0.0")

				s.after(15 * time.Minute)
				for _, id := range s.ids {
					s.reboot(id)
				}
				s.wantVersions(fixes[len(fixes)-1])
				s.want(alarm, "status --exit-code", "compared with 1.0.0")

				s.follow("rollback --to 1.0.0", "")
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestDefaultTargetStaysThePredecessor(t *testing.T) {
	play(t, fleetFirst, enginetest.App{}, func(s *scene) {
		s.installBrokenFixes("1.2.0")

		if got := s.run("rollback --watch"); !strings.Contains(got.output, "1.1.0 was replaced under an alarm") {
			s.t.Error("the rollback does not warn of its target")
		}
		s.wantVersions("1.1.0")
		s.after(2 * time.Minute)
		s.want(alarm, "status --exit-code")
		s.follow("rollback --to 1.0.0", "")
		s.wantHealthy("1.0.0")
	})
}

func TestRealFixTurnsGreen(t *testing.T) {
	play(t, raftFirst, enginetest.App{}, func(s *scene) {
		s.installUnderAlarm("1.1.0")
		s.want(0, s.release("1.2.0"))
		s.wantHealthy("1.2.0")
		if !s.keeps("1.0.0") || !slices.Contains(s.advice(), "rollback --to 1.0.0") {
			s.t.Error("1.0.0 is not offered while the fix is observed")
		}

		s.after(10 * time.Minute)
		if slices.Contains(s.advice(), "rollback") {
			s.t.Error("the status suggests the release that was replaced under its alarm")
		}
		for _, id := range s.ids {
			if got := s.at(id).Binaries.OnDisk(); !slices.Equal(got, []string{"1.2.0", "1.1.0"}) {
				s.t.Errorf("%s has %v after a healthy release", id, got)
			}
		}
	})
}

// The second comparison cannot tell a broken fix from a failing dependency, so its alarm ends with that outage.
func TestFixTurnsGreenWithItsDependency(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.installBrokenFixes("1.2.0")
		s.behave(healthy)
		s.after(2 * time.Minute)
		s.wantHealthy("1.2.0")
	})
}

func TestCommitDeletesTheLastGoodRelease(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.installBrokenFixes("1.2.0")
		if got := s.execute("commit"); !strings.Contains(got.output, "It deletes 1.0.0, the last good release.") {
			s.t.Error("the question does not name 1.0.0")
		}

		s.want(0, "commit")
		s.after(time.Minute)
		for _, id := range s.ids {
			if got := s.at(id).Binaries.OnDisk(); len(got) != 1 {
				s.t.Errorf("%s has %v", id, got)
			}
		}
		s.want(0, "status --exit-code")
	})
}

func TestLastGoodReleaseOutlastsOtherRuns(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.installBrokenFixes("1.2.0")
		s.want(0, "stage "+s.release("1.3.0"))
		s.want(0, "unstage")

		s.behave(both(flaky("1.2.0"), dead("1.4.0")))
		s.want(upgradecmd.CodeFailed, s.release("1.4.0"))
		s.after(15 * time.Minute)
		s.wantVersions("1.2.0")

		s.follow("rollback --to 1.0.0", "")
		s.wantHealthy("1.0.0")
	})
}

func TestAlarmOutlastsAFailedFix(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.installUnderAlarm("1.1.0")
		s.behave(both(flaky("1.1.0", "1.3.0"), dead("1.2.0")))
		s.want(upgradecmd.CodeFailed, s.release("1.2.0"))
		s.want(0, "unstage")
		s.after(time.Minute)
		s.want(alarm, "status --exit-code")

		s.run(s.release("1.3.0"))
		s.after(time.Minute)
		s.want(alarm, "status --exit-code", "compared with 1.0.0")
	})
}

// The last good release is the latest one, and not the one before the first alarm.
func TestLastGoodReleaseAdvances(t *testing.T) {
	play(t, []layout{standalone}, enginetest.App{}, func(s *scene) {
		s.installUnderAlarm("1.1.0")
		s.install("1.2.0")
		s.installUnderAlarm("1.3.0")
		s.behave(flaky("1.3.0", "1.4.0"))

		s.want(alarm, s.release("1.4.0"), "compared with 1.2.0")
		s.follow("rollback --to 1.2.0", "")
		s.wantHealthy("1.2.0")
	})
}

// One error in the first seconds does not confirm the error rate of the predecessor.
func TestRealFixMayFailARequest(t *testing.T) {
	play(t, []layout{standalone}, enginetest.App{}, func(s *scene) {
		s.installUnderAlarm("1.1.0")
		sent := 0
		s.behave(failsIf(func(r request) bool {
			if r.version == "1.2.0" {
				sent++
				return sent == 60
			}
			return r.number%3 == 0
		}))

		s.want(0, s.release("1.2.0"))
		s.wantHealthy("1.2.0")
	})
}

func TestLastGoodReleaseAfterOtherAlarms(t *testing.T) {
	for name, raise := range map[string]func(*scene){
		"crashes": func(s *scene) {
			s.install("1.1.0")
			s.crash("m1")
			s.crash("m1")
		},
		"crashes in a bake time": func(s *scene) {
			s.install("1.1.0", "--bake-time", "1h")
			s.crash("m1")
			s.crash("m1")
		},
		"an outage": func(s *scene) {
			s.install("1.1.0")
			s.behave(failsIf(func(r request) bool { return r.version == "1.1.0" && r.route == "/orders" }))
			s.after(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, enginetest.App{}, func(s *scene) {
				raise(s)
				s.want(alarm, "status --exit-code")
				s.install("1.2.0")

				s.want(0, "rollback --to 1.0.0 --watch")
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestFixThatLeavesARouteDead(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.behave(failsIf(func(r request) bool { return r.version != "1.0.0" && r.route == "/orders" }))
		s.after(20 * time.Minute)

		s.want(alarm, s.release("1.2.0"))
		s.after(2 * time.Minute)
		s.wantVersions("1.2.0")
		s.want(alarm, "status --exit-code")
		s.follow("rollback --to 1.0.0", "")
		s.wantHealthy("1.0.0")
	})
}

func TestLastGoodReleaseMustReadTheData(t *testing.T) {
	migrates := func(version string) func(*upgrade.Config) {
		return func(c *upgrade.Config) {
			if c.Started.Identity.Version == version {
				_ = c.Started.NoWayBack(context.Background()) // if it fails, the rollback below succeeds
			}
		}
	}
	for name, edit := range map[string]func(*upgrade.Config){
		"NoWayBack in the bad release": migrates("1.1.0"),
		"NoWayBack in the fix":         migrates("1.2.0"),
		"Readable": func(c *upgrade.Config) {
			running := c.Started.Identity.Version
			c.Readable = func(_ context.Context, version string) error {
				if running == "1.2.0" && version == "1.0.0" {
					return errors.New("schema 3 is unknown")
				}
				return nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, enginetest.App{Edit: edit}, func(s *scene) {
				s.installBrokenFixes("1.2.0")
				if name != "Readable" && slices.Contains(s.advice(), "rollback --to 1.0.0") {
					s.t.Error("the status suggests 1.0.0")
				}

				s.want(upgradecmd.CodeRefused, "rollback --to 1.0.0 --watch")
				s.wantVersions("1.2.0")
				for _, id := range s.ids {
					if got := s.at(id).Binaries.PreviousVersion(); got != "1.1.0" {
						s.t.Errorf("after the refusal, an automatic rollback of %s would restore %q", id, got)
					}
				}
			})
		})
	}
}

func TestLastGoodReleaseIsKeptWithoutProof(t *testing.T) {
	for name, install := range map[string]func(*scene){
		"the alarm is overruled": func(s *scene) {
			s.installBrokenFixes("1.2.0")
			s.want(0, "resume")
		},
		"the clients have given up": func(s *scene) {
			s.installUnderAlarm("1.1.0")
			s.behave(func(request) int { return 0 })
			s.install("1.2.0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, enginetest.App{}, func(s *scene) {
				install(s)
				s.after(15 * time.Minute)
				if !s.keeps("1.0.0") {
					s.t.Error("1.0.0 was deleted")
				}
			})
		})
	}
}

func TestReleaseThatWasRolledBackIsNotGood(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.installUnderAlarm("1.1.0")
		s.want(0, "rollback --watch")
		s.crash("m1")
		s.crash("m1")
		s.want(alarm, "status --exit-code")

		s.install("1.2.0")
		if advice := s.advice(); slices.Contains(advice, "rollback --to 1.1.0") {
			s.t.Errorf("the status suggests %q", advice)
		}
	})
}

func TestFixAfterARollbackToADeadVersion(t *testing.T) {
	play(t, []layout{standalone}, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.behave(both(dead("1.0.0"), dead("1.2.0")))
		s.want(alarm, "rollback --watch")
		s.want(alarm, "rollback --watch")
		s.after(3 * time.Minute)

		s.want(alarm, s.release("1.2.0"), "compared with 1.1.0")
		s.follow("rollback --to 1.1.0", "")
		s.wantHealthy("1.1.0")
	})
}

func TestNewMachinesReachTheLastGoodRelease(t *testing.T) {
	play(t, []layout{fleet}, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.installUnderAlarm("1.2.0")
		s.behave(flaky("1.2.0", "1.3.0"))
		s.run(s.release("1.3.0"))

		s.fleet.Replace("1.0.0", "m2")
		s.after(2 * time.Minute)
		s.wantVersions("1.3.0")
		s.follow("rollback --to 1.1.0", "")

		s.fleet.Replace("1.0.0", "m3")
		s.wantHealthy("1.1.0")
	})
}
