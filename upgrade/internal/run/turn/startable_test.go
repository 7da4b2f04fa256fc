package turn_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A server that could not start again is refused by the check, and by its turn if that is found
// only then. It is neither drained nor stopped, unless the operator skips the check.
func TestUnstartableIsNotStopped(t *testing.T) {
	for id, breaks := range map[string]func(c *Config, ask func(context.Context) error){
		"next-start": func(c *Config, ask func(context.Context) error) { c.Startable = ask },
		"restart-method": func(c *Config, ask func(context.Context) error) {
			c.Restart.Check = func(ctx context.Context, _ string) error { return ask(ctx) }
		},
	} {
		InBubble(t, id, func(t *testing.T) {
			m := NewMachine(t)
			var broken, touched atomic.Bool
			m.Edit = func(c *Config) {
				c.Drain = func(context.Context) (func(), error) { touched.Store(true); return nil, nil }
				c.Stop = func(context.Context) error { touched.Store(true); return nil }
				breaks(c, func(context.Context) error {
					if broken.Load() {
						return errors.New("line 3 is no setting")
					}
					return nil
				})
			}
			failed := make(chan tracking.Run, 1)
			m.Seen = func(r tracking.Run) {
				if len(r.Turns) > 0 { // all checks of the run have passed
					broken.Store(true)
				}
				if r.Status == tracking.Failed && len(failed) == 0 {
					failed <- r
				}
			}
			p := m.Boot()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			select {
			case <-p.Ended:
				t.Fatal("it was restarted")
			case r := <-failed:
				if !strings.Contains(r.FinalState, "line 3 is no setting") || touched.Load() || m.Installed() != "1.0.0" {
					t.Errorf("%s; touched: %v", r.FinalState, touched.Load())
				}
			}
			c, err := p.Check(t.Context(), CheckOptions{})
			if k := CheckOf(c.Checks, "m1", id); err != nil || c.Ready || k.Result != Fail || !k.Skippable {
				t.Errorf("check: %v, %+v", err, k)
			}
			if _, err := p.Retry(t.Context(), RetryOptions{Skip: []string{id}}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			if r := m.RunToEnd(); r.Status != tracking.Finished {
				t.Errorf("without the check: %s", r.FinalState)
			}
		})
	}
}

// Settings that break during a long drain are found before Stop, and clients are let in again.
func TestUnstartableAfterTheDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		var broken, undone atomic.Bool
		m.Edit = func(c *Config) {
			c.Drain = func(context.Context) (func(), error) {
				time.Sleep(5 * time.Second)
				broken.Store(true)
				return func() { undone.Store(true) }, nil
			}
			c.Stop = func(context.Context) error { t.Error("it was stopped"); return nil }
			c.Startable = func(context.Context) error {
				if broken.Load() {
					return errors.New("line 3 is no setting")
				}
				return nil
			}
		}
		p := m.Boot()
		defer p.End()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r, err := p.Record(t.Context())
		if err != nil || !strings.Contains(r.FinalState, "line 3 is no setting") || !undone.Load() || m.Installed() != "1.0.0" {
			t.Errorf("%q, %v; the drain was undone: %v", r.FinalState, err, undone.Load())
		}
		if left := m.Leftovers(); len(left) > 0 {
			t.Errorf("left over: %v", left)
		}
	})
}
