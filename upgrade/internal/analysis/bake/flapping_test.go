package bake_test

import (
	"strings"
	"sync"
	"testing"
	"time"
)

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// flap makes m1 unready for a part of each minute.
func (s *scene) flap(unready time.Duration, minutes int) {
	for range minutes {
		s.faults.Store("unready m1", true)
		s.after(unready)
		s.faults.Clear()
		s.after(time.Minute - unready)
	}
}

func TestFlappingRaisesTheAlarm(t *testing.T) {
	play(t, standalone, func(t *testing.T, s *scene) {
		// A binary that is ready for most of the time is fine.
		s.flap(25*time.Second, 15)
		s.wantNoAlarm()

		// One that is mostly unready raises the alarm, but is not rolled back.
		s.flap(40*time.Second, 10)
		s.wantAlarm("1.1.0 was not ready on m1 for more than half of the last 10m0s: unready m1; it is not rolled back")
		s.wantVersions("m1 1.1.0", 0)

		// Its recovery ends the alarm.
		s.after(5 * time.Minute)
		s.wantNoAlarm()
		if got := len(s.notices); got != 1 {
			t.Errorf("got %d notices, want 1", got)
		}
	})
}

func TestFlappingDoesNotPass(t *testing.T) {
	tests := map[string]struct {
		unready      time.Duration // in each minute, over the end of the bake time
		wantPassed   bool
		wantObserved bool
	}{
		"mostly ready":   {unready: 10 * time.Second, wantPassed: true, wantObserved: false},
		"mostly unready": {unready: 50 * time.Second, wantPassed: false, wantObserved: true},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			play(t, standalone, func(t *testing.T, s *scene) {
				s.after(45 * time.Minute)
				s.flap(tc.unready, 20)

				s.wantVersions("m1 1.1.0", 0)
				log := s.log.String()
				if got := strings.Contains(log, "bake.passed"); got != tc.wantPassed {
					t.Errorf("passed = %v, want %v\n%s", got, tc.wantPassed, log)
				}
				if got := s.At("m1").Guard.Observed(); got != tc.wantObserved {
					t.Errorf("still observed = %v, want %v\n%s", got, tc.wantObserved, log)
				}
			})
		})
	}
}
