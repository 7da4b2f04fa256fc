package rollbacktest

import (
	"context"
	"crypto/x509"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const alarm = upgradecmd.CodeAlarm

func TestGoodRollbackIsUndisturbed(t *testing.T) {
	missing := func(status int) behaviour {
		return func(r request) int {
			if r.version == "1.0.0" && r.route != "/items" {
				return status
			}
			return http.StatusOK
		}
	}
	rare := func(r request) int {
		if r.number%40 != 0 {
			return 0
		}
		return http.StatusOK
	}
	for name, after := range map[string]behaviour{
		"identical code":             healthy,
		"no clients":                 func(request) int { return 0 },
		"newer routes are not found": missing(http.StatusNotFound),
		"newer methods are refused":  missing(http.StatusMethodNotAllowed),
		"newer RPCs are unknown":     missing(http.StatusNotImplemented),
		"one request in ten seconds": rare,
	} {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, summed, func(s *scene) {
				s.install("1.1.0")
				s.behave(after)

				began := time.Now()
				output := s.want(0, "rollback --watch")
				if took, limit := time.Since(began), time.Duration(len(s.ids))*15*time.Second; took > limit {
					s.t.Errorf("the rollback took %v, although a turn needs only MinHealthy", took)
				}
				if strings.Contains(strings.ToLower(output), "warning") {
					s.t.Error("the rollback has warned")
				}
				s.wantHealthy("1.0.0")
			})
		})
	}
}

// The handlers of other protocols report an unknown request as an error.
func TestErrorsOnANewRouteAreNoFailure(t *testing.T) {
	for name, onlyLeader := range map[string]bool{"any member": false, "the leader": true} {
		t.Run(name, func(t *testing.T) {
			asks := func(r request) bool { return r.leads || !onlyLeader }
			play(t, raftFirst, enginetest.App{}, func(s *scene) {
				s.install("1.1.0")
				s.addRoute("/search")
				s.behave(func(r request) int {
					if r.route != "/search" {
						return http.StatusOK
					}
					if !asks(r) {
						return 0
					}
					return dead("1.0.0")(r)
				})
				s.after(3 * time.Minute)

				s.want(0, "rollback --watch")
				s.after(2 * time.Minute)
				s.want(0, "status --exit-code", "severity=ok")
			})
		})
	}
}

func TestRollbackToADeadVersion(t *testing.T) {
	for name, b := range map[string]behaviour{
		"every route": dead("1.0.0"),
		"one route":   failsIf(func(r request) bool { return r.version == "1.0.0" && r.route == "/orders" }),
	} {
		t.Run(name, func(t *testing.T) {
			play(t, raftFirst, enginetest.App{}, func(s *scene) {
				s.install("1.1.0")
				s.behave(b)

				s.want(alarm, "rollback --watch")
				s.after(15 * time.Minute) // the alarm outlasts the observation
				if got := s.run("status --exit-code"); got.code == 0 || !strings.Contains(got.output, "severity=critical") {
					s.t.Fatal("the status is not critical")
				}

				s.follow("rollback --to 1.1.0", "")
				s.wantHealthy("1.1.0")
			})
		})
	}
}

func TestRollbackToADeadVersionWithLittleTraffic(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		rare := func(b behaviour) behaviour {
			return func(r request) int {
				if r.route != "/items" || r.number%100 != 0 {
					return 0
				}
				return b(r)
			}
		}
		s.behave(rare(healthy))
		s.install("1.1.0")
		s.after(15 * time.Minute)
		s.behave(rare(dead("1.0.0")))

		// Requests come every 25 s. The next one is due during the first trial.
		const period = 25 * time.Second
		s.after(period - time.Since(s.began)%period + period - 5*time.Second)
		s.want(alarm, "rollback --watch")
	})
}

func TestRollbackThatFailsOnlyAsTheLeader(t *testing.T) {
	play(t, onlyRaft, enginetest.App{}, func(s *scene) {
		s.behave(leaderWrites(""))
		s.after(time.Minute)
		s.install("1.1.0")
		s.behave(leaderWrites("1.0.0"))

		s.want(alarm, "rollback --watch", "as the leader")
		s.follow("rollback --to 1.1.0", "")
		s.wantHealthy("1.1.0")
	})
}

func TestStatusIsNotGreenBeforeTheVerdict(t *testing.T) {
	play(t, []layout{standalone}, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.behave(failsIf(func(r request) bool { return r.version == "1.0.0" && r.route == "/orders" }))

		s.want(0, "rollback --watch=false")
		s.after(13 * time.Second)
		s.want(upgradecmd.CodeWaiting, "status --exit-code", "status=finished", "waiting for a verdict")
	})
}

func TestEveryWatchAwaitsTheVerdict(t *testing.T) {
	for _, command := range []string{"status --watch", "rollback --watch"} {
		t.Run(command, func(t *testing.T) {
			play(t, []layout{standalone}, enginetest.App{}, func(s *scene) {
				s.install("1.1.0")
				s.behave(dead("1.0.0"))
				s.want(0, "rollback --watch=false")
				s.after(12 * time.Second)
				s.want(upgradecmd.CodeWaiting, "status --exit-code")

				s.behave(healthy) // it was only warming up
				s.want(0, command)
			})
		})
	}
}

func TestRollbackThatFailsLater(t *testing.T) {
	play(t, fleetFirst, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.want(0, "rollback --watch")
		if slices.Contains(s.advice(), "commit") {
			s.t.Error("commit is advised during the observation")
		}

		s.after(5 * time.Minute)
		s.behave(dead("1.0.0"))
		s.after(time.Minute)
		s.want(alarm, "status --exit-code")
		s.follow("rollback --to 1.1.0", "")
		s.wantHealthy("1.1.0")
	})
}

func TestAlarmOfARollbackEndsWithTheOutage(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.behave(dead("1.0.0"))
		s.want(alarm, "rollback --watch")

		s.behave(healthy)
		s.after(3 * time.Minute)
		s.wantHealthy("1.0.0")
		s.after(10 * time.Minute)
		if !slices.Contains(s.advice(), "commit") {
			s.t.Error("commit is not advised after the observation")
		}
	})
}

// An outage that the newer version had too is not the fault of the rollback.
func TestRollbackDuringAnOutageIsNotHeld(t *testing.T) {
	play(t, []layout{raft, fleet}, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.after(15 * time.Minute)
		s.behave(failsIf(func(request) bool { return true }))
		s.after(time.Minute)

		s.want(alarm, "rollback --watch", "began before the restart")
		s.wantVersions("1.0.0")
	})
}

func TestRollbackFromAnAlarmIsNotHeld(t *testing.T) {
	play(t, raftFirst, enginetest.App{}, func(s *scene) {
		s.installUnderAlarm("1.1.0")
		s.behave(both(flaky("1.1.0"), dead("1.0.0")))

		s.want(alarm, "rollback --watch")
		s.wantVersions("1.0.0")
		s.after(time.Minute)
		s.follow("FILE", "1.2.0")
		s.wantHealthy("1.2.0")
	})
}

func TestAutomaticRollbackIsNeverHeld(t *testing.T) {
	play(t, []layout{raft, fleet}, summed, func(s *scene) {
		s.install("1.1.0", "--bake-time", "1h")
		s.behave(dead("1.0.0"))

		s.keepCrashing("m3")
		s.after(3 * time.Minute)
		s.wantVersions("1.0.0")
		s.want(alarm, "status --exit-code")
	})
}

func TestMemberThatCannotStayUpReturns(t *testing.T) {
	play(t, fleetFirst, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.want(0, "rollback --watch")
		s.after(time.Minute)

		s.keepCrashing("m1")
		s.after(2 * time.Minute)
		if got := s.machine("m1").Installed(); got != "1.1.0" {
			s.t.Fatalf("m1 has %s", got)
		}
		s.want(upgradecmd.CodeFailed, "status --exit-code", "severity=critical", "returned to 1.1.0")
		if history := s.want(0, "history", "returned to 1.1.0"); strings.Count(history, "crashed 3 times") != 1 {
			s.t.Error("the history does not have the return exactly once")
		}

		if len(s.ids) == 1 {
			s.follow("unstage", "")
		} else {
			s.follow("rollback --to 1.1.0", "")
		}
		s.wantHealthy("1.1.0")
	})
}

func TestRollbackCanBeRetriedAfterAReturn(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.want(0, "rollback --watch")
		s.keepCrashing("m1")
		s.after(time.Minute)

		const retry = "retry --skip-check failed-before"
		if !slices.Contains(s.advice(), retry) {
			s.t.Error("the status does not suggest a retry")
		}
		s.want(0, retry+" --watch")
		s.wantHealthy("1.0.0")
	})
}

// Only what an operator does after the return can dismiss its alarm.
func TestReturnAfterTheRollbackHasLeftTheRecord(t *testing.T) {
	for name, c := range map[string]struct{ stage, unstage bool }{
		"replaced":             {stage: true},
		"removed":              {unstage: true},
		"replaced and removed": {stage: true, unstage: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []layout{standalone, raft}, enginetest.App{}, func(s *scene) {
				s.install("1.1.0")
				s.want(0, "rollback --watch")
				if c.stage {
					s.want(0, "stage "+s.release("1.2.0"))
				}
				if c.unstage {
					s.want(0, "unstage")
				}
				s.after(time.Minute)

				s.keepCrashing("m1")
				got := s.run("status")
				isCritical := got.code != 0 && strings.Contains(got.output, "severity=critical")
				if !isCritical || !strings.Contains(got.output, "returned to 1.1.0") {
					s.t.Error("the status does not report the return as critical")
				}
				if c.unstage && slices.Contains(s.advice(), "unstage") {
					s.t.Error("the status suggests removing the run again")
				}

				s.want(0, s.release("1.2.0"))
				s.wantHealthy("1.2.0")
			})
		})
	}
}

func TestMemberReturnsDuringTheRollback(t *testing.T) {
	play(t, []layout{raft, fleet}, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		first := s.beginRollbackAndPause()

		s.keepCrashing(first)
		s.after(time.Minute)
		s.wantVersions("1.1.0")
		s.want(upgradecmd.CodeFailed, "status --exit-code", "severity=critical", "returned to 1.1.0")
		s.follow("unstage", "")
		s.wantHealthy("1.1.0")
	})
}

// beginRollbackAndPause rolls back one member, and returns its ID.
func (s *scene) beginRollbackAndPause() string {
	s.t.Helper()
	s.want(0, "rollback --watch=false")
	for !slices.Contains(s.versions(), "1.0.0") {
		s.after(100 * time.Millisecond)
	}
	first := s.ids[slices.Index(s.versions(), "1.0.0")]
	s.want(0, "pause")
	s.after(time.Minute)
	return first
}

func TestMemberReturnsOnlyOnce(t *testing.T) {
	play(t, everywhere, vouching, func(s *scene) {
		s.install("1.1.0")
		s.want(0, "rollback --watch")
		s.after(time.Minute)
		s.keepCrashing("m1")

		s.keepCrashing("m1")
		s.after(15 * time.Minute)
		if got := s.machine("m1").Installed(); got != "1.1.0" {
			s.t.Errorf("m1 has %s again", got)
		}
	})
}

// vouching is an application whose data every version can read.
var vouching = enginetest.App{Edit: func(c *upgrade.Config) {
	c.Readable = upgrade.AlwaysReadable
}}

func TestNoReturnToABadRelease(t *testing.T) {
	for name, leave := range map[string]func(*scene){
		"under an alarm": func(s *scene) {
			s.installUnderAlarm("1.1.0")
			s.want(0, "rollback --watch")
		},
		"crashed": func(s *scene) {
			s.install("1.1.0")
			s.crash("m1")
			s.crash("m1")
			s.want(0, "rollback --watch")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, enginetest.App{}, func(s *scene) {
				leave(s)
				s.after(2 * time.Minute)
				s.wantVersions("1.0.0")

				s.keepCrashing("m1")
				s.wantVersions("1.0.0")
				s.want(alarm, "status --exit-code", "1.0.0 has crashed")
				s.follow("FILE", "1.2.0")
				s.wantHealthy("1.2.0")
			})
		})
	}
}

func TestNoReturnToAFailedUpgrade(t *testing.T) {
	play(t, onlyRaft, enginetest.App{}, func(s *scene) {
		s.behave(failsIf(func(r request) bool { return r.version == "1.1.0" && r.member == "m3" }))
		s.want(upgradecmd.CodeFailed, s.release("1.1.0"))
		s.wantVersions("1.0.0 1.1.0 1.0.0")
		s.want(0, "rollback --watch")

		s.keepCrashing("m2")
		s.wantVersions("1.0.0")
		s.want(alarm, "status --exit-code", "1.0.0 has crashed")
	})
}

func TestNoReturnToAWithdrawnRelease(t *testing.T) {
	for name, distrust := range map[string]func(*enginetest.Site){
		"withdrawn": func(site *enginetest.Site) {
			site.Edit("1.1.0", func(r *feed.Release) { r.Withdrawn = "it loses data" })
		},
		"nothing against it": nil,
	} {
		t.Run(name, func(t *testing.T) {
			site := enginetest.NewSite(t)
			play(t, []layout{standalone}, enginetest.App{Edit: site.Follow}, func(s *scene) {
				site.Publish("1.1.0")
				s.want(0, "latest")
				s.want(0, "rollback --watch")

				want := "1.1.0"
				if distrust != nil {
					distrust(site)
					s.run("available")
					want = "1.0.0"
				}
				s.after(time.Minute)
				s.keepCrashing("m1")
				s.wantVersions(want)
			})
		})
	}
}

func TestNoReturnToARevokedRelease(t *testing.T) {
	other, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	var rotated atomic.Bool
	app := enginetest.App{Edit: func(c *upgrade.Config) {
		if rotated.Load() {
			c.Keys = []archive.PublicKey{other.Public()}
		}
	}}
	play(t, []layout{fleet}, app, func(s *scene) {
		s.install("1.1.0")
		rotated.Store(true)
		s.want(0, "rollback --watch")

		s.keepCrashing("m1")
		s.wantVersions("1.0.0")
	})
}

func TestWarningsPrecedeTheQuestion(t *testing.T) {
	var renewed atomic.Bool
	app := enginetest.App{Edit: func(c *upgrade.Config) {
		c.Startable = func(context.Context) error {
			if renewed.Load() {
				return x509.HostnameError{Certificate: &x509.Certificate{}, Host: "m1"}
			}
			return nil
		}
	}}
	play(t, everywhere, app, func(s *scene) {
		renewed.Store(false)
		s.install("1.1.0")
		renewed.Store(true)

		// Without --yes and a terminal, the command ends where it would ask.
		got := s.execute("rollback")
		if got.code != upgradecmd.CodeUsage || !strings.Contains(got.output, "invalid certificate") {
			s.t.Errorf("exit code %d, and no warning before the question", got.code)
		}
		s.want(0, "rollback --watch", "invalid certificate")
	})
}

func TestHistoryHasEveryRollback(t *testing.T) {
	for name, flags := range map[string]string{"observation": "", "bake time": "--bake-time 1h"} {
		t.Run(name, func(t *testing.T) {
			play(t, raftFirst, vouching, func(s *scene) {
				s.install("1.1.0", flags)
				s.keepCrashing("m1")
				s.after(2 * time.Minute)
				s.reboot("m1")

				if n := strings.Count(s.want(0, "history"), "m1 rolled back to 1.0.0: 1.1.0 crashed 3 times"); n != 1 {
					s.t.Errorf("the history has the rollback %d times", n)
				}
			})
		})
	}
}
