package scenariotest

import (
	"errors"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestPolicyWithARollout(t *testing.T) {
	play(t, three, nil, func(t *testing.T, s *scene) {
		p := atOnce
		p.Rollout = tracking.Rollout{Waves: "1,50%", MaxFailures: 1}
		s.policy(p)
		for _, wrong := range []api.FeedPolicy{
			{Mode: api.AutoDownload, Rollout: p.Rollout},
			{Mode: api.AutoInstall, Rollout: tracking.Rollout{Waves: "0"}},
		} {
			var no *api.Refusal
			if _, err := s.At("m1").Feed().SetPolicy(s.Ctx, wrong); !errors.As(err, &no) || no.Reason != "BadRequest" {
				t.Errorf("%+v: got %v", wrong, err)
			}
		}
		if got := s.status("m2").Policy.Rollout; got != p.Rollout {
			t.Errorf("the policy has %+v", got)
		}
		s.site.Publish("1.1.0")
		s.after(poll)
		s.waits("1.1.0", "UpToDate")
		if got := s.Machines["m1"].Run().Rules.Rollout; got != p.Rollout {
			t.Errorf("the run has %+v", got)
		}
	})
}
