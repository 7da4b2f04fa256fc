package scenariotest

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestNoteOfADownloadReachesTheRun(t *testing.T) {
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		note := tracking.Note{Reason: "CHG-1", LocalUser: "jo"}
		_, err := s.At("m2").Feed().Fetch(s.Ctx, api.FetchOptions{By: "jane", Note: note, Wait: true})
		s.Must(err)
		if got := s.Machines["m1"].Run().Note(); got != note {
			t.Errorf("%+v", got)
		}
	})
}
