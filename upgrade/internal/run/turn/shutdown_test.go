package turn_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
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
	new func(c *Config, l *failingServer) // further configures the new binary

	mu   sync.Mutex
	did  []string      // the steps, in order
	took time.Duration // from the first step to the start of the previous binary
	from time.Time
}

// does records a step of the new binary, with the installed binary and the state of the journal at that time.
func (l *failingServer) does(s *Started, what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.did) == 0 {
		l.from = time.Now()
	}
	j, err := journal.Load(Inner(s.Program))
	l.did = append(l.did, fmt.Sprintf("%s: %s, %s", what, l.Installed(), j.Phase))
	l.took = time.Since(l.from)
	if err != nil {
		l.T.Error(err)
	}
}

// begin boots the new binary, which is rolled back half an hour later.
func (l *failingServer) begin(t *testing.T) *Proc {
	l.Machine = Swapped(t)
	l.Edit = func(c *Config) {
		s := c.Started
		if s.Identity.Version != "1.1.0" {
			return
		}
		c.Ready = func(context.Context) error { return errors.New("no licence") }
		c.Drain = func(context.Context) (func(), error) {
			l.does(s, "drain")
			return func() { l.does(s, "undo") }, nil
		}
		c.Stop = func(context.Context) error { l.does(s, "stop"); return nil }
		start := GuardOf(s).Process.Start
		GuardOf(s).Process.Start = func(path string) error { l.does(s, "start"); return start(path) }
		if l.new != nil {
			l.new(c, l)
		}
	}
	return l.Boot()
}

// A binary that rolls itself back first makes that durable. It then drains its clients and stops the application,
// before the previous binary starts.
func TestLocalRollbackShutsDown(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		l := &failingServer{}
		p := l.begin(t)
		<-p.Ended
		synctest.Wait()
		want := []string{"drain: 1.0.0, returning", "stop: 1.0.0, returning", "start: 1.0.0, returning"}
		if !slices.Equal(l.did, want) || p.Err != nil {
			t.Errorf("%q, %v; want %q", l.did, p.Err, want)
		}
		WantRolledBack(t, l.Machine, "no licence")
	})
}

// Whichever step hangs, the previous binary is started once the time limits expire.
func TestLocalRollbackDespiteHang(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		freed := make(chan struct{})
		var hangs, hung atomic.Bool
		l := &failingServer{new: func(c *Config, l *failingServer) {
			c.DrainTimeout = time.Minute
			c.StopTimeout = 20 * time.Second
			s := c.Started
			c.Drain = func(context.Context) (func(), error) { l.does(s, "drain"); <-freed; return nil, nil }
			c.Stop = func(context.Context) error { l.does(s, "stop"); <-freed; return nil }
			c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
				if hangs.Load() {
					hung.Store(true)
					<-freed // ignores the context
				}
				return true, nil
			})
			start := GuardOf(s).Process.Start
			GuardOf(s).Process.Start = func(path string) error {
				if !hung.Load() {
					t.Error("Run does not hang")
				}
				close(freed)
				return start(path)
			}
		}}
		p := l.begin(t)
		time.Sleep(30*time.Minute - time.Second)
		hangs.Store(true)
		p.Wake()
		<-p.Ended
		synctest.Wait()
		const toPark, hookGrace = 5 * time.Second, time.Second
		if want := time.Minute + 20*time.Second + toPark + 2*hookGrace; len(l.did) != 3 || l.took > want {
			t.Errorf("%q took %v, want at most %v", l.did, l.took, want)
		}
		WantRolledBack(t, l.Machine, "no licence")
	})
}

// A server that is asked to stop during the rollback exits, and its next start runs the previous binary.
func TestLocalRollbackAskedToStop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		var p *Proc
		l := &failingServer{}
		l.new = func(c *Config, l *failingServer) {
			s := c.Started
			c.Drain = func(ctx context.Context) (func(), error) {
				l.does(s, "drain")
				p.Kill(ErrKilled)
				<-ctx.Done()
				return nil, context.Cause(ctx)
			}
		}
		p = l.begin(t)
		<-p.Ended
		synctest.Wait()
		if want := []string{"drain: 1.0.0, returning"}; !slices.Equal(l.did, want) || p.Err != nil {
			t.Errorf("%q, %v; want %q", l.did, p.Err, want)
		}
		WantRolledBack(t, l.Machine, "no licence")
	})
}

// If the previous binary cannot be started, the process exits if the application was stopped, and otherwise keeps
// serving.
func TestLocalRollbackCannotStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, stops := range []bool{true, false} {
		InBubble(t, fmt.Sprint("stops ", stops), func(t *testing.T) {
			l := &failingServer{new: func(c *Config, l *failingServer) {
				GuardOf(c.Started).Process.Start = func(string) error { return syscall.EPERM }
				if !stops {
					c.Stop = nil
				}
			}}
			p := l.begin(t)
			defer p.End()
			time.Sleep(31 * time.Minute)
			synctest.Wait()
			select {
			case <-p.Ended:
				if !stops || !errors.Is(p.Err, syscall.EPERM) || !strings.Contains(p.Err.Error(), "start the server again") {
					t.Errorf("Run ended with %v", p.Err)
				}
			default:
				if stops {
					t.Error("a host that was stopped serves on")
				}
			}
			if undone := slices.Contains(l.did, "undo: 1.0.0, returning"); undone == stops {
				t.Errorf("%q", l.did)
			}
		})
	}
}

// The process execs the next binary with the application's method for passing on sockets, if there is one, and without
// the sockets if that fails.
func TestStartOverBySockets(t *testing.T) {
	refused := errors.New("a restart is already in progress")
	var by string
	way := func(name string) func(context.Context, string) error {
		return func(_ context.Context, path string) error { by = name + " " + filepath.Base(path); return refused }
	}
	for want, m := range map[string]*restart.Method{
		"":             nil,
		"restart gone": {Restart: way("restart"), Become: way("become"), InPlace: true},
		"become gone":  {Restart: way("restart"), Become: way("become")},
	} {
		by = ""
		s := guard.NewStarted(guard.Identity{})
		s.Program = binfile.Program{Path: filepath.Join(t.TempDir(), "gone")}
		if m != nil {
			hosted, _ := WrapStarted(s, nil)
			hosted.LeavesBy(*m)
		}
		if err := s.StartOver(); by != want || errors.Is(err, refused) != (m != nil) || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("by %q: %v; want %q", by, err, want)
		}
	}
}
