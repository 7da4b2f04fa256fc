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
	play(t, three[:1], func(t *testing.T, s *scene) {
		if s.flap(25*time.Second, 15); s.alarms() != "" {
			t.Fatalf("ready for most of the time, but: %s", s.alarms())
		}
		s.flap(40*time.Second, 10)
		s.alarmed("1.1.0 was not ready on m1 for more than half of the last 10m0s: unready m1; it is not rolled back")
		s.runs("m1 1.1.0", 0)
		if s.after(5 * time.Minute); s.alarms() != "" || len(s.notices) != 1 {
			t.Errorf("%d notices, and after the recovery: %s", len(s.notices), s.alarms())
		}
	})
}

func TestFlappingDoesNotPass(t *testing.T) {
	for unready, passes := range map[time.Duration]bool{10 * time.Second: true, 50 * time.Second: false} {
		play(t, three[:1], func(t *testing.T, s *scene) {
			s.after(45 * time.Minute)
			s.flap(unready, 20)
			s.runs("m1 1.1.0", 0)
			if log := s.log.String(); s.At("m1").Guard.Observed() == passes || strings.Contains(log, "bake.passed") != passes {
				t.Errorf("unready for %v in each minute:\n%s", unready, log)
			}
		})
	}
}
