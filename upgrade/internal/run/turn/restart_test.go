package turn_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func TestRestartRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		undone := 0
		m, p := Begun(t, func(c *Config) {
			c.Drain = func(context.Context) (func(), error) { return func() { undone++ }, nil }
			c.Restart.Restart = func(context.Context, string) error { return syscall.ENOEXEC }
		})
		defer p.End()
		r, err := p.EndOfRun()
		if err != nil || r.Status != tracking.Failed || r.Reason != "RestartFailed" || r.FailedMember != "m1" {
			t.Fatalf("%s %s %s: %v", r.Status, r.Reason, r.FinalState, err)
		}
		synctest.Wait()
		if got := m.Installed(); got != "1.0.0" {
			t.Errorf("installed %s", got)
		}
		if undone != 1 {
			t.Errorf("Drain undone %d times", undone)
		}
		if left := m.Leftovers(); len(left) > 0 {
			t.Errorf("left over: %v", left)
		}
		if !strings.Contains(r.FinalState, "exec format error") || !strings.Contains(r.FinalState, "m1 1.0.0") {
			t.Errorf("final state: %s", r.FinalState)
		}
	})
}

func TestRestartRefusedAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries := 0
		m, p := Begun(t, func(c *Config) {
			c.Stop = func(context.Context) error { return nil }
			exec := c.Restart.Restart
			c.Restart.Restart = func(ctx context.Context, path string) error {
				if tries++; tries == 1 {
					return syscall.ENOEXEC
				}
				return exec(ctx, path)
			}
		})
		<-p.Ended
		if got := m.Installed(); got != "1.0.0" {
			t.Errorf("installed %s when the old program is started over", got)
		}
		r := m.RunToEnd()
		if r.Status != tracking.Failed || r.Reason != "RestartFailed" {
			t.Fatalf("%s %s %s", r.Status, r.Reason, r.FinalState)
		}
	})
}

func TestNothingStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p := Begun(t, func(c *Config) {
			c.Stop = func(context.Context) error { return nil }
			c.Restart.Restart = func(context.Context, string) error { return syscall.EPERM }
		})
		<-p.Ended
		if !errors.Is(p.Err, syscall.EPERM) {
			t.Errorf("Run returns %v", p.Err)
		}
		if got := m.Installed(); got != "1.0.0" {
			t.Errorf("installed %s", got)
		}
		p.End()
	})
}

// A member that cannot write the record lets its clients in again.
func TestRecordFailsWhileDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		drained := 0
		undone := 0
		f := NewClusterWith(t, func(c *Config) {
			if c.Cluster.Self() != "m2" {
				return
			}
			c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
				if broken.Load() && op == trackingtest.OpSwap {
					return false, syscall.ENOSPC
				}
				return true, nil
			})
			c.Drain = func(context.Context) (func(), error) {
				if drained++; drained == 1 {
					broken.Store(true)
				}
				return func() { undone++ }, nil
			}
		}, "m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		time.Sleep(time.Minute)
		synctest.Wait()
		if drained < 2 || undone != drained {
			t.Errorf("drained %d times, let in again %d times", drained, undone)
		}
		broken.Store(false)
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Errorf("%s: %s", r.Status, r.FinalState)
		}
	})
}

func TestJournalFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var path string
		var taken atomic.Bool
		m, p := Begun(t, func(c *Config) {
			here := Inner(c.Started.Program)
			path = binfile.JournalPath(here)
			c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
				if _, err := os.Lstat(here.NextPath()); err == nil && op == trackingtest.OpSwap && !taken.Swap(true) {
					// A directory in its place cannot be renamed over, even by root.
					_ = os.Remove(path)
					if err := os.MkdirAll(path+"/x", 0o755); err != nil {
						t.Error(err)
					}
				}
				return true, nil
			})
			c.Drain = func(context.Context) (func(), error) {
				t.Error("clients leave, and the restart cannot be noted")
				return nil, nil
			}
		})
		defer p.End()
		r, err := p.EndOfRun()
		if err != nil || r.Status != tracking.Failed || r.Reason != "RestartFailed" || !strings.Contains(r.FinalState, "journal") {
			t.Fatalf("%s %s %s: %v", r.Status, r.Reason, r.FinalState, err)
		}
		os.RemoveAll(path)
		time.Sleep(time.Minute)
		synctest.Wait()
		if m.Installed() != "1.0.0" || len(m.Leftovers()) > 0 {
			t.Errorf("installed %s, beside it %v", m.Installed(), m.Leftovers())
		}
	})
}

func TestReplacedByAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		m.RunToEnd() // .previous is 1.0.0 now
		m.Edit = func(c *Config) {
			c.Drain = func(context.Context) (func(), error) {
				other := m.Path + ".new"
				if err := errors.Join(os.WriteFile(other, []byte(Script("1.3.0")), 0o755), os.Rename(other, m.Path)); err != nil {
					t.Error(err)
				}
				return func() {}, nil
			}
		}
		q := m.Boot()
		defer q.End()
		Stage(t, q, "1.2.0")
		if _, err := q.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		r, err := q.EndOfRun()
		if err != nil || r.Status != tracking.Failed || !strings.Contains(r.FinalState, "replaced or removed externally") {
			t.Errorf("%s %s: %v", r.Status, r.FinalState, err)
		}
		if got := m.Installed(); got != "1.3.0" {
			t.Errorf("%s lies at the path, not what somebody put there", got)
		}
	})
}

func TestJournalFailsAfterRestart(t *testing.T) {
	for _, cancel := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m, p := Begun(t, func(c *Config) { c.MemberTimeout = time.Minute })
			<-p.Ended
			m.Edit = func(c *Config) {
				journal := binfile.JournalPath(Inner(c.Started.Program))
				if err := errors.Join(os.Remove(journal), os.MkdirAll(journal+"/x", 0o755)); err != nil {
					t.Error(err)
				}
			}
			q := m.Boot()
			defer q.End()
			q.Until(t.Context(), func(r tracking.Run) bool { return r.Waiting != nil && r.Waiting.Reason == "JournalNotWritable" })
			if cancel {
				if err := q.Unstage(t.Context(), UnstageOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			r, err := q.EndOfRun()
			want := map[bool]string{false: "MemberTimeout", true: "Cancelled"}[cancel]
			if err != nil || r.Reason != want {
				t.Errorf("%s %s %s: %v", r.Status, r.Reason, r.FinalState, err)
			}
		})
	}
}

func TestDrainFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries := 0
		m, p := Begun(t, func(c *Config) {
			c.Drain = func(context.Context) (func(), error) { tries++; return nil, errors.New("2 uploads go on") }
		})
		defer p.End()
		r, err := p.EndOfRun()
		if err != nil || r.Reason != "DrainFailed" || !strings.Contains(r.FinalState, "2 uploads go on") || tries != decide.MaxAttempts {
			t.Fatalf("%s %s after %d tries: %v", r.Status, r.FinalState, tries, err)
		}
		synctest.Wait()
		if m.Installed() != "1.0.0" || len(m.Leftovers()) > 0 {
			t.Errorf("installed %s, beside it %v", m.Installed(), m.Leftovers())
		}
	})
}

func TestGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		_, p := Begun(t, func(c *Config) { c.Drain = nil })
		<-p.Ended
		if took := time.Since(begin); took != 2*time.Second {
			t.Errorf("restarted after %v, the grace is 2s", took)
		}
	})
}
