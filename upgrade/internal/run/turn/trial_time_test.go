package turn_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// A good release passes a trial that is longer than the usual limit of a turn.
func TestLongMinHealthyFitsIntoATurn(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "without a MemberTimeout", func(t *testing.T) {
		cluster := NewClusterWith(t, func(c *Config) {
			c.MinHealthy = 61 * time.Minute
			c.MemberTimeout = 0
		}, "m1")

		cluster.MustUpgrade("1.1.0")
	})
}

// The next binary's time limit is derived from this binary's startup time, unless an operator has set it.
func TestConfirmTimeout(t *testing.T) {
	const never = 24 * time.Hour
	tests := []struct {
		name       string
		startTakes time.Duration // until the running binary is ready
		config     Config
		want       time.Duration
	}{
		{name: "at once", want: 2*time.Minute + 10*time.Second},
		{name: "seconds", startTakes: 20 * time.Second, want: 200 * time.Second},
		{name: "minutes", startTakes: 20 * time.Minute, want: 30 * time.Minute},
		{name: "not ready yet", startTakes: never, want: 30 * time.Minute},
		{name: "long MinHealthy", config: Config{MinHealthy: 5 * time.Minute}, want: 7 * time.Minute},
		{name: "longer than all", config: Config{MinHealthy: time.Hour}, want: time.Hour + 2*time.Minute},
		{name: "set", config: Config{ConfirmTimeout: time.Hour}, want: time.Hour},
		{name: "set for the member", config: Config{MemberTimeout: time.Hour}, want: 30 * time.Minute},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			machine := NewMachine(t)
			machine.Edit = func(c *Config) {
				c.MinHealthy = tt.config.MinHealthy
				c.ConfirmTimeout = tt.config.ConfirmTimeout
				c.MemberTimeout = tt.config.MemberTimeout

				began := time.Now()
				c.Ready = func(context.Context) error {
					if time.Since(began) < tt.startTakes {
						return errors.New("still loads")
					}
					return nil
				}
			}
			proc := machine.Boot()
			time.Sleep(time.Hour)

			Stage(t, proc, "1.1.0")
			_, err := proc.Start(t.Context(), StartOptions{Skip: []string{precheck.ServerReady}})
			must(t, err)
			<-proc.Ended

			// Readiness is polled only periodically, so the start may seem a little longer.
			tolerance := tt.want / 8
			if got := proc.Journal().Guard.Confirm; got < tt.want || got > tt.want+tolerance {
				t.Errorf("the next binary has %v, want %v or up to %v more", got, tt.want, tolerance)
			}
		})
	}
}

// A slow start gets more time only for as long as the application reports progress.
func TestStillStarting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The old binary starts quickly, so the new one gets the shortest limit.
		machine := NewMachine(t)
		machine.Edit = func(c *Config) { c.MemberTimeout = 0 }
		old := machine.Boot()
		time.Sleep(time.Second)
		startUpgrade(t, old, "1.1.0")
		<-old.Ended
		started, err := machine.Start()
		must(t, err)
		defer GuardOf(started).Trial.End()

		// The new binary reports progress for five hours.
		for range 5 * 60 {
			started.StillStarting()
			time.Sleep(time.Minute)
		}
		synctest.Wait()
		wantInstalled(t, machine, "1.1.0")

		// Then it stops doing so.
		elapse(3 * time.Minute)
		wantInstalled(t, machine, "1.0.0")
		WantRolledBack(t, machine,
			"did not become ready within 2m10s after it last reported that it was still starting"+guard.MoreTime)
	})
}
