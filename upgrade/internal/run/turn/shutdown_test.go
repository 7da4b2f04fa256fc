package turn_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A failingServer is a machine whose new binary never becomes ready. It records how that binary shuts down.
type failingServer struct {
	*Machine
	configure func(*Config) // further configures the new binary; may be nil

	mu    sync.Mutex
	steps []string      // in order
	began time.Time     // the time of the first step
	took  time.Duration // from the first step to the last
}

// record adds a step of the new binary, with the installed binary and the state of the journal at that time.
func (s *failingServer) record(started *Started, step string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.steps) == 0 {
		s.began = time.Now()
	}

	saved, err := journal.Load(Inner(started.Program))
	if err != nil {
		s.T.Error(err)
	}
	s.steps = append(s.steps, fmt.Sprintf("%s: %s, %s", step, s.Installed(), saved.Phase))
	s.took = time.Since(s.began)
}

// boot starts the new binary, which is rolled back half an hour later.
func (s *failingServer) boot(t *testing.T) *Proc {
	s.Machine = Swapped(t)
	s.Edit = func(c *Config) {
		if c.Started.Identity.Version != "1.1.0" {
			return
		}
		neverReady(c)
		s.recordSteps(c)
		if s.configure != nil {
			s.configure(c)
		}
	}
	return s.Boot()
}

// recordSteps makes the binary of c record each step of its shutdown.
func (s *failingServer) recordSteps(c *Config) {
	started := c.Started
	c.Drain = func(context.Context) (func(), error) {
		s.record(started, "drain")
		return func() { s.record(started, "undo") }, nil
	}
	c.Stop = func(context.Context) error {
		s.record(started, "stop")
		return nil
	}

	start := GuardOf(started).Process.Start
	GuardOf(started).Process.Start = func(path string) error {
		s.record(started, "start")
		return start(path)
	}
}

// wantSteps checks the steps that the new binary has recorded.
func (s *failingServer) wantSteps(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(s.steps, want) {
		t.Errorf("steps: got %q, want %q", s.steps, want)
	}
}

// A binary that rolls itself back first makes that durable. It then drains its clients and stops the application,
// before the previous binary starts.
func TestLocalRollbackShutsDown(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		server := &failingServer{}

		proc := server.boot(t)
		<-proc.Ended
		synctest.Wait()

		server.wantSteps(t, "drain: 1.0.0, returning", "stop: 1.0.0, returning", "start: 1.0.0, returning")
		wantEqual(t, "error of Run", proc.Err, nil)
		WantRolledBack(t, server.Machine, "no licence")
	})
}

// Whichever step hangs, the previous binary is started once the time limits expire.
func TestLocalRollbackDespiteHang(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		const drainTimeout, stopTimeout = time.Minute, 20 * time.Second

		// Drain, Stop and the control loop ignore their contexts, and hang until the previous binary starts.
		previousStarts := make(chan struct{})
		var recordHangs, loopHangs atomic.Bool
		server := &failingServer{}
		server.configure = func(c *Config) {
			started := c.Started
			c.DrainTimeout = drainTimeout
			c.StopTimeout = stopTimeout
			c.Drain = func(context.Context) (func(), error) {
				server.record(started, "drain")
				<-previousStarts
				return nil, nil
			}
			c.Stop = func(context.Context) error {
				server.record(started, "stop")
				<-previousStarts
				return nil
			}
			c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
				if recordHangs.Load() {
					loopHangs.Store(true)
					<-previousStarts
				}
				return true, nil
			})

			start := GuardOf(started).Process.Start
			GuardOf(started).Process.Start = func(path string) error {
				if !loopHangs.Load() {
					t.Error("the control loop does not hang, so the test proves too little")
				}
				close(previousStarts)
				return start(path)
			}
		}

		// The loop begins to hang just before the deadline of the trial.
		proc := server.boot(t)
		time.Sleep(30*time.Minute - time.Second)
		recordHangs.Store(true)
		proc.Wake()
		<-proc.Ended
		synctest.Wait()

		const toPark, hookGrace = 5 * time.Second, time.Second
		if limit := drainTimeout + stopTimeout + toPark + 2*hookGrace; server.took > limit {
			t.Errorf("the shutdown took %v, want at most %v", server.took, limit)
		}
		if len(server.steps) != 3 {
			t.Errorf("steps: got %q, want drain, stop and start", server.steps)
		}
		WantRolledBack(t, server.Machine, "no licence")
	})
}

// A server that is asked to stop during the rollback exits, and its next start runs the previous binary.
func TestLocalRollbackAskedToStop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		var proc *Proc
		server := &failingServer{}
		server.configure = func(c *Config) {
			started := c.Started
			c.Drain = func(ctx context.Context) (func(), error) {
				server.record(started, "drain")
				proc.Kill(ErrKilled)
				<-ctx.Done()
				return nil, context.Cause(ctx)
			}
		}

		proc = server.boot(t)
		<-proc.Ended
		synctest.Wait()

		server.wantSteps(t, "drain: 1.0.0, returning")
		wantEqual(t, "error of Run", proc.Err, nil)
		WantRolledBack(t, server.Machine, "no licence")
	})
}

// If the previous binary cannot be started, the process exits if the application was stopped, and otherwise keeps
// serving.
func TestLocalRollbackCannotStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const undoStep = "undo: 1.0.0, returning"
	forbidExec := func(c *Config) {
		GuardOf(c.Started).Process.Start = func(string) error { return syscall.EPERM }
	}

	InBubble(t, "stops true", func(t *testing.T) {
		server := &failingServer{configure: forbidExec}

		proc := server.boot(t)
		defer proc.End()
		elapse(31 * time.Minute)

		select {
		case <-proc.Ended:
		default:
			t.Fatal("Run goes on although the application was stopped, want it to return")
		}
		if !errors.Is(proc.Err, syscall.EPERM) {
			t.Fatalf("Run returned %v, want %v", proc.Err, syscall.EPERM)
		}
		wantContains(t, "error of Run", proc.Err.Error(), "start the server again")
		if slices.Contains(server.steps, undoStep) {
			t.Errorf("steps: got %q, want no undo of the drain", server.steps)
		}
	})

	InBubble(t, "stops false", func(t *testing.T) {
		server := &failingServer{configure: func(c *Config) {
			forbidExec(c)
			c.Stop = nil
		}}

		proc := server.boot(t)
		defer proc.End()
		elapse(31 * time.Minute)

		select {
		case <-proc.Ended:
			t.Errorf("Run returned %v, want it to go on", proc.Err)
		default:
		}
		if !slices.Contains(server.steps, undoStep) {
			t.Errorf("steps: got %q, want %q among them", server.steps, undoStep)
		}
	})
}

// The process execs the next binary with the application's method for passing on sockets, if there is one, and without
// the sockets if that fails.
func TestStartOverBySockets(t *testing.T) {
	errRefused := errors.New("a restart is already in progress")
	var call string // the function of the restart method that was called, and with which file
	refuse := func(function string) func(context.Context, string) error {
		return func(_ context.Context, path string) error {
			call = function + " " + filepath.Base(path)
			return errRefused
		}
	}

	tests := []struct {
		name        string
		method      *restart.Method
		wantCall    string
		wantRefused bool
	}{
		{
			name: "no method",
		},
		{
			name:        "restarts in place",
			method:      &restart.Method{Restart: refuse("restart"), Become: refuse("become"), InPlace: true},
			wantCall:    "restart gone",
			wantRefused: true,
		},
		{
			name:        "restarts otherwise",
			method:      &restart.Method{Restart: refuse("restart"), Become: refuse("become")},
			wantCall:    "become gone",
			wantRefused: true,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			call = ""
			started := guard.NewStarted(guard.Identity{})
			started.Program = binfile.Program{Path: filepath.Join(t.TempDir(), "gone")}
			if tt.method != nil {
				public, _ := WrapStarted(started, nil)
				public.LeavesBy(*tt.method)
			}

			err := started.StartOver()

			wantEqual(t, "call of the restart method", call, tt.wantCall)
			wantEqual(t, "the error includes the refusal", errors.Is(err, errRefused), tt.wantRefused)
			if !errors.Is(err, fs.ErrNotExist) { // the plain exec finds no file
				t.Errorf("StartOver returned %v, want it to include %v", err, fs.ErrNotExist)
			}
		})
	}
}
