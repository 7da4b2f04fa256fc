package turn_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// A good release passes a trial that is longer than the usual limit of a turn.
func TestLongMinHealthyFitsIntoATurn(t *testing.T) {
	InBubble(t, "without a MemberTimeout", func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) {
			c.MinHealthy = 61 * time.Minute
			c.MemberTimeout = 0
		}, "m1")
		f.MustUpgrade("1.1.0")
	})
}

// The next binary's time limit is derived from this binary's startup time, unless an operator has set it.
func TestConfirmTimeout(t *testing.T) {
	const never = 24 * time.Hour
	for name, c := range map[string]struct {
		takes  time.Duration
		config Config
		want   time.Duration
	}{
		"at once":            {0, Config{}, 2*time.Minute + 10*time.Second},
		"seconds":            {20 * time.Second, Config{}, 200 * time.Second},
		"minutes":            {20 * time.Minute, Config{}, 30 * time.Minute},
		"not ready yet":      {never, Config{}, 30 * time.Minute},
		"long MinHealthy":    {0, Config{MinHealthy: 5 * time.Minute}, 7 * time.Minute},
		"longer than all":    {0, Config{MinHealthy: time.Hour}, time.Hour + 2*time.Minute},
		"set":                {0, Config{ConfirmTimeout: time.Hour}, time.Hour},
		"set for the member": {0, Config{MemberTimeout: time.Hour}, 30 * time.Minute},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := NewMachine(t)
			m.Edit = func(n *Config) {
				begin := time.Now()
				n.MinHealthy = c.config.MinHealthy
				n.ConfirmTimeout = c.config.ConfirmTimeout
				n.MemberTimeout = c.config.MemberTimeout
				n.Ready = func(context.Context) error {
					if time.Since(begin) < c.takes {
						return errors.New("still loads")
					}
					return nil
				}
			}
			p := m.Boot()
			time.Sleep(time.Hour)
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{Skip: []string{precheck.ServerReady}}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			got := p.Journal().Guard.Confirm
			// Readiness is polled only periodically.
			if got < c.want || got > c.want+c.want/8 {
				t.Errorf("has %v, want %v", got, c.want)
			}
		})
	}
}

// A slow start gets more time only for as long as the application reports progress.
func TestStillStarting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.MemberTimeout = 0 }
		p := m.Boot()
		time.Sleep(time.Second)
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		s, err := m.Start()
		if err != nil {
			t.Fatal(err)
		}
		defer GuardOf(s).Trial.End()
		for range 5 * 60 {
			s.StillStarting()
			time.Sleep(time.Minute)
		}
		synctest.Wait()
		if m.Installed() != "1.1.0" {
			t.Fatal("put back while it was said to go on")
		}
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		if m.Installed() != "1.0.0" {
			t.Fatal("stays, and nothing goes on")
		}
		WantRolledBack(t, m, "did not become ready within 2m10s after it last reported that it was still starting"+guard.MoreTime)
	})
}
