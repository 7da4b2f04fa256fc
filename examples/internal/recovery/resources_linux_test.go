package recovery

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func TestDescriptorLeak(t *testing.T) {
	t.Parallel()
	const limit = "ulimit -n 200"
	matrix := tiertest.NewMatrix(t, "alone")
	for name, env := range map[string]string{"watchdog": "WATCHED", "alone": "UNWATCHED", "hand-over": "HAND_OVER"} {
		matrix.Run(name, func(t *testing.T) {
			s := install(t, shortConfirm, "MIN_HEALTHY=5s", "LEAKS="+release, env+"="+both)
			s.startAfter(limit)
			before := s.Serves(previous)
			s.beginUpgrade()
			s.AwaitLog("has had no free file descriptor")
			if s.awaitStatus(`"PutBack"`); s.Serves(previous) != before {
				t.Error("the server has another process")
			}
			if open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", before)); len(open) > 100 {
				t.Errorf("the previous binary has %d descriptors", len(open))
			}
		})
	}
	matrix.Run("bake time, by a handler", func(t *testing.T) {
		s := install(t, shortConfirm)
		s.startAfter(limit)
		s.baking()
		for range 200 {
			s.fault("leak-one")
		}
		s.Serves(previous)
		s.awaitStatus("has had no free file descriptor")
	})
}

// A limit is a resource limit of a cgroup. v1 and v2 name its file in each cgroup version.
type limit struct{ controller, v1, v2, value string }

var limits = map[string]limit{
	"memory":  {"memory", "memory.limit_in_bytes", "memory.max", "280M"},
	"threads": {"pids", "pids.max", "pids.max", "150"},
}

// limited returns a shell command that moves its process into a new control group with l.
func limited(s app, l limit) string { return enter(newGroup(s, l)) }

func enter(group string) string { return "echo $$ >" + group + "/cgroup.procs" }

// newGroup returns the directory of a new control group with l.
func newGroup(s app, l limit) string {
	parent, file := filepath.Join("/sys/fs/cgroup", l.controller), l.v1
	if _, err := os.Stat(parent); err != nil {
		parent, file = "/sys/fs/cgroup", l.v2
	}
	group := filepath.Join(parent, "recovery-"+rand.Text())
	hosttest.Needs(s, os.Mkdir(group, 0o755) == nil, "root, for a control group")
	s.Cleanup(func() {
		s.Kill()
		s.Await("the control group is removed", func() bool { return os.Remove(group) == nil })
	})
	hosttest.Needs(s, os.WriteFile(filepath.Join(group, file), []byte(l.value), 0) == nil, "the controller "+l.controller)
	for _, swap := range []string{"memory.swappiness", "memory.swap.max"} {
		_ = os.WriteFile(filepath.Join(group, swap), []byte("0"), 0) // each version has one of them
	}
	return group
}

// The release alone needs more than the limit. Under a hand-over it stays smaller than the process that stands by.
func TestMemoryAndThreadsRunOut(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "memory,exec", "threads,hand-over")
	for fault, limit := range limits {
		for method, handOver := range map[string]string{"exec": "", "hand-over": both} {
			matrix.Run(fault+","+method, func(t *testing.T) {
				s := install(t, longTrial, "LARGE="+previous, "HAND_OVER="+handOver)
				s.startAfter(limited(s, limit))
				before := s.Serves(previous)
				s.onTrial()
				s.fault(fault)
				if after := s.Serves(previous); handOver != "" && after != before {
					t.Error("the process that stood by has died")
				}
			})
		}
	}
}

// No thread can be created from the trial on, as if the release's child processes had used up the limit.
func TestStandbyHasSpareThreads(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "in the trial")
	for _, moment := range []string{"in the trial", "after the rollback"} {
		matrix.Run(moment, func(t *testing.T) {
			s := install(t, longTrial, "HAND_OVER="+both, "BLOCKS="+previous, "GOMAXPROCS=2")
			group := newGroup(s, limits["threads"])
			s.startAfter(enter(group))
			standby, successor := s.Serves(previous), s.onTrial()
			s.signal(syscall.SIGSTOP, successor) // or it might abort before the test kills it
			s.Must(os.WriteFile(filepath.Join(group, "pids.max"), []byte("1"), 0))
			block := func(now string) {
				if now == moment {
					s.signal(syscall.SIGUSR1, standby)
					s.AwaitLog("has blocked threads")
				}
			}
			block("in the trial")
			s.signal(syscall.SIGKILL, successor)
			s.Serves(previous)
			s.awaitStatus(`"PutBack"`)
			if block("after the rollback"); s.Serves(previous) != standby {
				t.Error("the standby has died")
			}
		})
	}
}

// The successor and its watchdog get the score back, also if the old process dies first.
func TestOOMScoreIsRestored(t *testing.T) {
	t.Parallel()
	score := func(pid int) string {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid))
		return strings.TrimSpace(string(text))
	}
	const raise = "echo 999 >/proc/self/oom_score_adj"
	matrix := tiertest.NewMatrix(t, "accepted")
	matrix.Run("accepted", func(t *testing.T) {
		s := install(t, "HAND_OVER="+both)
		s.startAfter(raise)
		s.baking()
		s.Await("server and watchdog have the score", func() bool {
			all := s.Processes()
			return len(all) == 2 && score(all[0]) == "999" && score(all[1]) == "999"
		})
	})
	matrix.Run("old process killed", func(t *testing.T) {
		s := install(t, longTrial, "HAND_OVER="+both)
		s.startAfter(raise)
		old, pid := s.Serves(previous), s.onTrial()
		if got := score(pid); got != "1000" {
			t.Errorf("the score on trial is %s", got)
		}
		s.signal(syscall.SIGKILL, old)
		s.Await("the successor has the score", func() bool { return score(pid) == "999" })
	})
}

// Stop needs the lock that the requests hang on.
func TestStopAfterAHang(t *testing.T) {
	s := install(t, "MIN_HEALTHY=", "DEADLOCKS="+release)
	s.startAfter("true")
	s.StartTraffic(func() error { go s.get("/publish"); time.Sleep(200 * time.Millisecond); return nil })
	time.Sleep(15 * time.Second) // for the baseline
	s.Run("--yes RELEASE", upgradecmd.CodeFailed, "no answer within 5s")
}

// The disk fills up during the trial.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "watchdog")
	for name, env := range map[string]string{"watchdog": "WATCHED", "standby": "HAND_OVER", "put-back": "UNWATCHED"} {
		matrix.Run(name, func(t *testing.T) {
			tiertest.Need(t, tiertest.CI)
			t.Parallel()
			disk := hosttest.Mount(t, "tmpfs", "tmpfs", 0, "size=200m") // first, so that it outlasts the server
			s := newApp(t, longTrial, env+"="+both)
			s.Expect(s.Command("cp", "app", "release.pub", disk))(0)
			s.Dir = disk
			s.startAfter("true")
			s.onTrial()
			s.Expect(s.Command("sh", "-c", "cat /dev/zero >filler"))(1)
			if name == "put-back" {
				s.Run("put-back --yes --program app", 0)
			} else {
				s.fault("panic")
			}
			s.Serves(previous)
			s.Await("the previous binary is installed", func() bool {
				text, _ := os.ReadFile(s.Path("app"))
				return strings.Contains(string(text), previous+"------")
			})
		})
	}
}

// A supervisor restarts the server, and the third start that has run out of a resource is the last.
func TestNextStartAfterExhaustion(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "threads")
	for fault, limit := range limits {
		matrix.Run(fault, func(t *testing.T) {
			s := install(t, longTrial, "UNWATCHED="+both)
			s.Start(s.Command("sh", "-c", limited(s, limit)+" && for i in 1 2 3 4; do ./app; done"))
			s.Serves(previous)
			s.beginUpgrade()
			for pid, n := 0, 0; n < 3; n++ {
				pid = s.ServesInPlaceOf(release, pid)
				s.fault(fault)
			}
			s.Serves(previous)
		})
	}
}

// The watchdog and put-back are other processes, so the leak does not affect them.
func TestDescriptorLeakFromOutside(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "watchdog")
	for _, name := range []string{"watchdog", "put-back"} {
		matrix.Run(name, func(t *testing.T) {
			s := install(t, longTrial)
			s.startAfter("ulimit -n 200")
			pid := s.onTrial()
			s.fault("leak")
			s.Await("no descriptor is free", func() bool {
				open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
				return len(open) >= 199
			})
			if name == "put-back" {
				s.Run("put-back --yes --program app", 0)
			} else {
				s.signal(syscall.SIGABRT, pid)
			}
			s.Serves(previous)
		})
	}
}
