package service

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestHealthDelayOfAFleetsOnlyMember(t *testing.T) {
	for _, test := range []struct {
		name      string
		members   []string
		delay     time.Duration
		wantDelay time.Duration
	}{
		{name: "alone", members: []string{"a"}, wantDelay: 0},
		{name: "alone, with a chosen delay", members: []string{"a"}, delay: time.Second, wantDelay: time.Second},
		{name: "one of two", members: []string{"a", "b"}, wantDelay: defaultHealthDelay},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				delays := make(chan time.Duration, len(test.members))
				fleet := enginetest.NewServers(t, func(_ string, engine *upgrade.Config) {
					s := new(Service)
					engine.Drain = func(context.Context) (func(), error) {
						delays <- time.Since(s.warning.since)
						return func() {}, nil
					}
					s.warnBeforeDrain(&Config{HealthDelay: test.delay, Upgrade: *engine}, engine)
				}, test.members...)

				fleet.Upgrade("a", "1.1.0")
				for range test.members {
					if got := <-delays; got != test.wantDelay {
						t.Errorf("the health route has failed for %v before the drain, want %v", got, test.wantDelay)
					}
				}
			})
		})
	}
}
