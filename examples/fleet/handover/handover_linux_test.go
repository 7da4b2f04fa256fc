package handover

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

// Sessions outlast three upgrades and a release that crashes, and the commit waits for them.
func TestSessionsSurvive(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "daemon")
	for _, kind := range []string{"daemon", "http", "fleet"} {
		matrix.Run(kind, func(t *testing.T) {
			s := begin(t, kind, v3+" crashes once")
			traffic := s.StartTraffic(func() error {
				c, err := s.dial()
				if err == nil {
					c.Close()
				}
				return err
			})
			first := s.open(v0)
			s.install(0, v1)
			second := s.open(v1)
			s.install(0, v2)
			third := s.open(v2)
			contains(t, s.install(upgradecmd.CodeFailed, v3), "PutBack")
			s.open(v2).Close()
			s.install(0, v4)
			if seen := traffic(); seen.Failed > 0 {
				t.Errorf("%d of %d new clients have failed: %v", seen.Failed, seen.Sent, seen.FirstError)
			}
			s.awaitOld(v0+" finishing 1 0", v1+" finishing 1 0", v2+" finishing 1 0")
			contains(t, s.run(0, "status"), "still runs "+v0, "1 connection")
			contains(t, s.run(upgradecmd.CodeRefused, "commit", "--yes"), "OldProcess", v0+" still runs")
			if status := s.status(); slices.Contains(status.Actions, "commit") || len(status.Members) != 1 {
				t.Errorf("the actions are %q, with %d members", status.Actions, len(status.Members))
			}
			s.noEvent("closed database")
			s.noEvent("stop hook")
			for _, c := range []*session{second, first, third} { // the first outlives its successor
				s.alive(c)
				c.Close()
				s.awaitExit(c)
				s.awaitEvent(c.version + " stop hook")
			}
			s.awaitOld() // a lock can outlast the main thread of its process
			s.noEvent("committed")
			s.run(0, "commit", "--yes")
			s.awaitEvent(v4 + " committed")
			s.noEvent("member.cut")
		})
	}
}

// The worker stops fetching although a session keeps the stop of another server waiting.
func TestJobFinishesInOldProcess(t *testing.T) {
	s := begin(t, "a.job")
	c := s.open(v0)
	s.awaitEvent(v0 + " began a")
	s.install(0, v1)
	s.awaitEvent(v0 + " stopped fetching")
	s.awaitOld(v0 + " finishing 1 1")
	c.Close()
	s.awaitOld(v0 + " finishing 0 1")
	s.noEvent("closed database")
	s.Unset("a.running")
	s.awaitExit(c)
	contains(t, s.events(), v0+" finished a\n"+v0+" closed database\n"+v0+" stop hook\n")
	s.noEvent("member.cut")
}

func TestIdleConnectionHoldsNoOldProcess(t *testing.T) {
	s := begin(t, "http")
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	res, err := client.Get("http://" + s.Addr)
	s.Must(err)
	io.Copy(io.Discard, res.Body)
	s.install(0, v1)
	s.awaitOld()
	s.noEvent("member.cut")
}

// Whatever stops an old process early, the transcript and the webhook report the aborted work.
func TestCutWorkIsReported(t *testing.T) {
	t.Parallel()
	send := func(signal syscall.Signal, jobs int) func(app, *session) {
		return func(s app, old *session) {
			// The run may finish while the old process still stands by.
			s.awaitOld(fmt.Sprintf("%s finishing 1 %d", v0, jobs))
			s.Must(syscall.Kill(old.pid, signal))
		}
	}
	matrix := tiertest.NewMatrix(t, "signal")
	for name, c := range map[string]struct {
		option, message string
		then            func(s app, old *session)
	}{
		"time":   {"LINGER=1s", "closed 1 connection, because its time was up", func(app, *session) {}},
		"signal": {"a.job", "left 1 job unfinished", send(syscall.SIGTERM, 1)},
		"kill":   {"http", "was killed", send(syscall.SIGKILL, 0)},
		"limit": {"MAX_OLD=1", "MaxOld (1)", func(s app, _ *session) {
			second := s.open(v1)
			s.install(0, v2)
			s.awaitOld(v1 + " finishing 1 0")
			s.alive(second)
		}},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := begin(t, c.option)
			old := s.open(v0)
			s.install(0, v1)
			c.then(s, old)
			s.awaitExit(old)
			s.awaitEvent("notice member.cut", "("+v0+")", c.message)
			contains(t, s.run(0, "status"), c.message)
			s.Await("the history has it", func() bool { return strings.Contains(s.run(0, "history"), c.message) })
			s.open(s.status().Run.To)
		})
	}
}

// A rollback stops the processes of the versions that it undoes, and no others.
func TestRollback(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "daemon")
	for _, kind := range []string{"daemon", "fleet"} {
		matrix.Run(kind, func(t *testing.T) {
			s := begin(t, kind)
			first := s.open(v0)
			s.install(0, v1)
			second := s.open(v1)
			s.run(0, "rollback", "--yes", "--watch")
			s.awaitExit(second)
			s.awaitEvent("notice member.cut", "("+v1+")", "rolled back")
			s.awaitOld(v0 + " finishing 1 0")
			s.alive(first)
			if again := s.open(v0); again.pid == first.pid {
				t.Error("the old process has accepted a client")
			}
			s.install(0, v2) // beside an old process of the same binary
			s.alive(first)
		})
	}
}

// skipWarmUp gives the clients to a release that is not ready. It still has to become ready to end its trial.
const skipWarmUp = "--skip-check=server-ready"

func TestRollbackDoesNotWaitForATrial(t *testing.T) {
	s := begin(t, v1+" is cold")
	first := s.open(v0)
	s.beginTrial(v1, skipWarmUp)
	s.awaitServing(v1)
	s.awaitOld(v0 + " standby 1 0")
	s.run(0, "rollback", "--now", "--yes", "--watch")
	s.awaitServing(v0)
	s.alive(first)
}

func TestStoppingTheServerStopsOldProcesses(t *testing.T) {
	s := begin(t)
	first := s.open(v0)
	s.install(0, v1)
	s.awaitOld(v0 + " finishing 1 0")
	second := s.open(v1)
	s.Must(syscall.Kill(second.pid, syscall.SIGTERM))
	s.awaitExit(second)
	if left := s.Processes(); len(left) > 0 {
		t.Errorf("%v still run; the old process was %d", left, first.pid)
	}
	contains(t, s.events(), v0+" closed database")
}

// The old process stops as soon as the migration begins, and stays to restart a successor that crashes.
func TestMigrationStopsOldProcesses(t *testing.T) {
	s := begin(t, "NO_WAY_BACK="+v2, v2+" boots", v2+" crashes once")
	first := s.open(v0)
	s.install(0, v1)
	second := s.open(v1)
	s.beginTrial(v2)
	s.awaitExit(first)
	s.awaitEvent(v1 + " stop hook")
	if second.ask() == nil {
		t.Error("the session with the outdated version goes on")
	}
	s.Unset(v2 + " boots")
	s.open(v2) // it has waited in the queue
	s.awaitEvent("notice member.cut", "("+v0+")", "cannot use the data")
	s.awaitEvent("notice member.cut", "("+v1+")", "cannot use the data")
	if n := strings.Count(s.events(), v1+" stop hook"); n != 1 {
		t.Errorf("Stop was called %d times", n)
	}
}

// An old process sends no heartbeats for its member, and does not depend on its successor to learn that it is outdated.
func TestOldProcessInAFleet(t *testing.T) {
	s := begin(t, "fleet")
	old := s.open(v0)
	s.install(0, v1)
	s.AwaitLog("while it is observed")
	server := s.open(v1).pid
	s.Must(syscall.Kill(server, syscall.SIGSTOP)) // or it would replace its watchdog, which would restart it
	for _, pid := range s.Processes() {
		if pid != old.pid && pid != server {
			s.Must(syscall.Kill(pid, syscall.SIGKILL))
		}
	}
	s.Must(syscall.Kill(server, syscall.SIGKILL))
	other := start(t, v1, "fleet", "NO_WAY_BACK="+v2) // it catches up
	other.Await("the killed member is down", func() bool {
		return slices.ContainsFunc(other.status().Members, func(m api.StatusMember) bool { return !m.Healthy })
	})
	s.alive(old)
	other.Await("only the old process blocks the commit", func() bool {
		return strings.Contains(other.run(upgradecmd.CodeRefused, "commit", "--yes"), "(OldProcess)")
	})
	other.beginTrial(v2)
	s.awaitExit(old)
}

// While a successor starts, the old process serves, but leaves record and journal alone.
func TestOneWriter(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "daemon")
	for _, kind := range []string{"daemon", "fleet"} {
		matrix.Run(kind, func(t *testing.T) {
			s := begin(t, kind, v1+" boots")
			s.beginTrial(v1)
			s.AwaitLog(v1 + " boots")
			s.open(v0)
			contains(t, s.run(0, "status"), "restarting")
			s.Await("pause is refused because of the hand-over", func() bool { // it may time out before any answer
				out, code := s.Begin(s.Upgrade("pause", "--timeout", "1s"))()
				if code == 0 {
					t.Fatalf("pause succeeds:\n%s", out)
				}
				return strings.Contains(out, "handing over")
			})
			s.Set(v1 + " crashes once")
			s.Unset(v1 + " boots")
			s.Await("the old process has recorded the failure", func() bool { return s.status().Status == "failed" })
		})
	}
}

// The new process stays the member of the fleet while the old one has its clients.
func TestMemberOfAFleetStepsAside(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := begin(t, "fleet", "MIN_HEALTHY=10s", v1+" turns cold")
	old := s.open(v0)
	s.beginTrial(v1)
	s.Await("the status says who serves", func() bool {
		members := s.status().Members
		return len(members) == 1 && len(members[0].Old) == 1 && members[0].Old[0].Because == "is no longer ready"
	})
	s.awaitServing(v0)

	s.Unset(v1 + " is cold")
	s.Await("the run has finished", func() bool { return s.status().Status == "finished" })
	s.open(v1)
	s.alive(old)
}

// An old process that hangs through the trial still shows, delays no rollback, and ends with the server.
func TestFrozenOldProcess(t *testing.T) {
	s := begin(t, v1+" is cold")
	old := s.open(v0)
	s.beginTrial(v1, skipWarmUp)
	s.awaitServing(v1)
	s.Must(syscall.Kill(old.pid, syscall.SIGSTOP))
	s.Unset(v1 + " is cold")
	s.Await("the run has finished", func() bool { return s.status().Status == "finished" })
	contains(t, s.run(0, "status"), "still runs "+v0)
	s.run(0, "rollback", "--yes", "--watch")
	s.Must(syscall.Kill(s.open(v0).pid, syscall.SIGTERM))
	s.awaitEvent(v0 + " closed database")
	s.Must(syscall.Kill(old.pid, syscall.SIGCONT))
	s.Await("all processes have exited", func() bool { return len(s.Processes()) == 0 })
}

// A response that never ends has Linger, although the Shutdown of its server would wait for longer.
func TestLingerEndsAStream(t *testing.T) {
	s := begin(t, "LINGER=1s", "stream")
	s.openStream()
	exits := s.Expect(s.Upgrade("--yes", s.Release))
	s.reconnectStream(v1)
	exits(0)
	s.awaitEvent("notice member.cut", "closed 1 connection, because its time was up")
}

// A drain that fails before Release is no fault of the release, which can be tried again.
func TestFailedDrainBlamesNoRelease(t *testing.T) {
	s := begin(t, "HAND_OVER=release", "stream")

	// A request that never reaches its handler is not awaited beforehand.
	half, err := net.Dial("tcp", s.Addr)
	s.Must(err)
	_, err = io.WriteString(half, "GET /half")
	s.Must(err)
	contains(t, s.install(upgradecmd.CodeFailed, v1), "not started")
	half.Close()

	s.run(0, "retry", "--yes", "--watch")
	s.open(v1)
}

func TestDataNeedsRelease(t *testing.T) {
	s := begin(t, "DATA=data")
	contains(t, s.run(upgradecmd.CodeRefused, "check"), "restart-method", "HandOverConfig.Release")
	s.install(upgradecmd.CodeRefused, v1)
}

// Without a supervisor, a watchdog restarts a binary that crashes in its bake time. Old processes go on.
func TestCrashInBakeTime(t *testing.T) {
	s := begin(t, "BAKE_TIME=1h")
	first := s.open(v0)
	s.install(0, v1)
	s.AwaitLog("while it is observed")
	crashed := s.open(v1)
	s.Must(syscall.Kill(crashed.pid, syscall.SIGKILL))
	s.awaitExit(crashed)
	s.awaitServing(v1)
	s.awaitOld(v0 + " finishing 1 0")
	s.alive(first)
}

// put-back does not mistake an old process of the previous binary for the server or for a standby.
func TestPutBack(t *testing.T) {
	s := begin(t)
	first := s.open(v0)
	s.install(0, v1)
	s.awaitOld(v0 + " finishing 1 0")
	s.Must(syscall.Kill(s.open(v1).pid, syscall.SIGSTOP))
	s.run(0, "put-back", "--yes", "--program", s.Path("app"))
	s.awaitServing(v0)
	s.install(0, v2) // an old process of the same binary does not count as a second server
	s.alive(first)
}

// Without a hand-over, a long job delays the restart, and the member reports that meanwhile.
func TestStatusAnswersDuringStop(t *testing.T) {
	s := begin(t, "HAND_OVER=", "a.job")
	s.awaitEvent("began a")
	s.beginTrial(v1)
	s.awaitEvent("stopped fetching")
	contains(t, s.run(0, "status"), v1)
	s.Must(os.Remove(s.Path("a.running")))
	s.awaitServing(v1)
}
