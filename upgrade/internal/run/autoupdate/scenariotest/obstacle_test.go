package scenariotest

import (
	"strings"
	"testing"
	"time"
)

// The refusal of one release neither delays its fix, nor is reported as that of the fix.
func TestObstacleEndsWithItsRelease(t *testing.T) {
	play(t, one, hourly, func(t *testing.T, s *scene) {
		s.site.Prefix = "0." // so the binary reports another version than its archive
		s.begins(atOnce)
		s.waits("1.0.0", "PrerequisiteFailed")
		s.site.Prefix = ""
		s.site.Publish("1.1.1")
		feed, err := s.At("m1").Feed().Available(s.Ctx, true)
		if w := feed.Waiting; err != nil || w != nil && strings.Contains(w.Message, "1.1.0") {
			t.Errorf("%v; 1.1.1 waits for %+v", err, w)
		}
		s.after(3 * time.Minute)
		s.waits("1.1.1", "UpToDate")
		if sent := s.sentNotices(); strings.Count(sent, "auto.stopped") != 1 {
			t.Errorf("want one auto.stopped: %s", sent)
		}
	})
}
