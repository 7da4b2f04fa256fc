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

	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A failingServer is a machine whose new program is never ready, and how that leaves.
type failingServer struct {
	*Machine
	new func(c *Config, l *failingServer) // of the new program, more than that

	mu   sync.Mutex
	did  []string      // in this order
	took time.Duration // from the first to the start
	from time.Time
}

// does notes what the new program does, and what lies at the path and stands in the
// journal by then.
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

// begin boots the new program, which is put back half an hour later.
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

// A program that is put back from within lets its clients finish and stops its host
// before the old one starts; that it is put back is durable before.
func TestPutBackLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &failingServer{}
		p := l.begin(t)
		<-p.Ended
		synctest.Wait()
		want := []string{"drain: 1.0.0, returning", "stop: 1.0.0, returning", "start: 1.0.0, returning"}
		if !slices.Equal(l.did, want) || p.Err != nil {
			t.Errorf("%q, %v; want %q", l.did, p.Err, want)
		}
		WantPutBack(t, l.Machine, "no licence")
	})
}

// Whatever of it hangs, the old program is started once the limits are over.
func TestPutBackLeavesWhatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		freed := make(chan struct{})
		var hangs, hung atomic.Bool
		l := &failingServer{new: func(c *Config, l *failingServer) {
			c.DrainTimeout, c.StopTimeout = time.Minute, 20*time.Second
			s := c.Started
			c.Drain = func(context.Context) (func(), error) { l.does(s, "drain"); <-freed; return nil, nil }
			c.Stop = func(context.Context) error { l.does(s, "stop"); <-freed; return nil }
			c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
				if hangs.Load() {
					hung.Store(true)
					<-freed // whatever becomes of the context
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
		WantPutBack(t, l.Machine, "no licence")
	})
}

// A server that is asked to end meanwhile ends: whoever starts it next starts the
// old program.
func TestPutBackLeavesAskedToEnd(t *testing.T) {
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
		WantPutBack(t, l.Machine, "no licence")
	})
}

// Where the old program cannot be started, a host that was stopped ends, and one that
// was not serves on.
func TestPutBackLeavesAndCannotStart(t *testing.T) {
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

// The process becomes the next program by the way that passes its sockets on, if the
// host has named one, and without them where that fails.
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
			hosted, _ := Hosted(s, nil)
			hosted.LeavesBy(*m)
		}
		if err := s.StartOver(); by != want || errors.Is(err, refused) != (m != nil) || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("by %q: %v; want %q", by, err, want)
		}
	}
}
