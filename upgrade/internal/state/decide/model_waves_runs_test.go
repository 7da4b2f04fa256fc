package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

func TestWaveModel(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	type (
		b = fleetBudgets
		x = waveBudgets
		r = tracking.Rollout
	)
	pair := r{Waves: "1,2"}
	tolerant := r{Waves: "1,2", MaxFailures: 1}
	for _, c := range []struct {
		name         string
		size         int
		members, min int
		budget       fleetBudgets
		waveConfig
	}{
		{"growing waves", small, 5, 0, b{}, waveConfig{rollout: pair}},
		{"a canary leaves", middle, 4, 0, b{goodbye: 1}, waveConfig{rollout: pair}},
		{"a failure", small, 4, 0, b{unhealthy: 1}, waveConfig{rollout: pair}},
		{"a budget", middle, 4, 0, b{unhealthy: 2}, waveConfig{rollout: tolerant}},
		{"a budget in a wave of three", slow, 5, 0, b{unhealthy: 2}, waveConfig{rollout: r{Waves: "1,3", MaxFailures: 1}}},
		{"a budget and a crash", large, 4, 0, b{crash: 1}, waveConfig{rollout: tolerant}},
		{"max-down", small, 4, 0, b{}, waveConfig{rollout: r{Waves: "3", MaxDown: "2"}}},
		{"max-down of one", middle, 3, 0, b{freeze: 1}, waveConfig{rollout: r{Waves: "2", MaxDown: "1"}}},
		{"max-down and a silent member", slow, 4, 0, b{freeze: 1}, waveConfig{rollout: r{Waves: "3", MaxDown: "2"}}},
		{"MinAvailable", small, 4, 2, b{}, waveConfig{rollout: r{Waves: "3"}}},
		{"MinAvailable of one", slow, 3, 1, b{freeze: 1}, waveConfig{rollout: r{Waves: "2"}}},
		{"MinAvailable and a silent member", large, 4, 2, b{freeze: 1}, waveConfig{rollout: r{Waves: "3"}}},
		{"zones", small, 4, 0, b{}, waveConfig{rollout: r{Waves: "3", ByZone: true}, zones: "aaba"}},
		{"zones and a trial without a turn", slow, 4, 0, b{freeze: 1},
			waveConfig{rollout: r{Waves: "1,2", ByZone: true, MaxFailures: 1}, zones: "baab"}},
		{"pause-after", small, 4, 0, b{}, waveConfig{rollout: r{Waves: "3"}, pauseAfter: 2}},
		{"pause", small, 4, 0, b{waveBudgets: x{pause: 1}}, waveConfig{rollout: r{Waves: "2"}}},
		{"cancel", middle, 3, 0, b{cancel: 1, unhealthy: 1}, waveConfig{rollout: r{Waves: "2"}}},
		{"rollback now", middle, 3, 0, b{waveBudgets: x{now: 1}}, waveConfig{rollout: r{Waves: "2"}}},
		{"leadership moves", middle, 4, 0, b{waveBudgets: x{move: 1}}, waveConfig{rollout: r{Waves: "2"}}},
		{"lost swaps", small, 3, 0, b{waveBudgets: x{lost: 2}}, waveConfig{rollout: r{Waves: "2"}}},
		{"a slow wave", small, 3, 0, b{slow: 1}, waveConfig{rollout: r{Waves: "2"}}},
		{"a newcomer", middle, 3, 0, b{join: 1}, waveConfig{rollout: r{Waves: "2"}}},
		{"released target in a fleet", small, 3, 0, b{}, waveConfig{rollout: r{Waves: "2"}, releasedTarget: true}},

		{"voters", small, 5, 0, b{}, waveConfig{rollout: r{Waves: "4"}, votes: "vvv--"}},
		{"promotions", small, 5, 0, b{waveBudgets: x{promote: 2}}, waveConfig{rollout: r{Waves: "2"}, votes: "vv---"}},
		{"a crash in a cluster", slow, 5, 0, b{crash: 1}, waveConfig{rollout: r{Waves: "2", MaxDown: "2"}, votes: "vvv--"}},
		{"two crashes in a cluster", large, 4, 0, b{crash: 2}, waveConfig{rollout: r{Waves: "2", MaxDown: "2"}, votes: "v---"}},
		{"a member is removed", slow, 4, 0, b{goodbye: 1, unhealthy: 1}, waveConfig{rollout: tolerant, votes: "v---"}},
		{"voters without a quorum", small, 4, 2, b{}, waveConfig{rollout: r{Waves: "3"}, votes: "vvvv"}},
		{"voters without a quorum, one silent", slow, 4, 2, b{freeze: 1}, waveConfig{rollout: r{Waves: "3"}, votes: "vvvv"}},
		{"rollback now in a cluster", slow, 3, 0, b{unhealthy: 1, waveBudgets: x{now: 1}}, waveConfig{rollout: r{Waves: "2"}, votes: "v--"}},
		{"released target", small, 3, 0, b{unhealthy: 2}, waveConfig{rollout: r{Waves: "2"}, votes: "v--", releasedTarget: true}},
		{"released member", small, 4, 0, b{waveBudgets: x{downgrade: 1}}, waveConfig{rollout: pair, votes: "v---"}},
		{"released leader", slow, 3, 0, b{join: 1, unhealthy: 1, waveBudgets: x{move: 1}},
			waveConfig{rollout: r{Waves: "2"}, votes: "v--v", releasedJoins: true}},
		{"released leader and limits", middle, 4, 0, b{join: 1, waveBudgets: x{move: 1}},
			waveConfig{rollout: r{Waves: "3", MaxDown: "2", ByZone: true}, votes: "v---v", zones: "aaaba", releasedJoins: true}},
		{"released leader and promotions", slow, 3, 0, b{join: 1, waveBudgets: x{move: 1, promote: 2}},
			waveConfig{rollout: r{Waves: "2"}, votes: "v--v", releasedJoins: true}},
		{"released leader whose own failure was tolerated", small, 2, 0, b{join: 1, unhealthy: 1, waveBudgets: x{move: 1}},
			waveConfig{rollout: tolerant, votes: "v-v", releasedJoins: true}},
		{"released leader and a budget", slow, 4, 0, b{join: 1, unhealthy: 1, waveBudgets: x{move: 1}},
			waveConfig{rollout: tolerant, votes: "v---v", releasedJoins: true}},
	} {
		if !searched(t, c.size) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			v := newFleetModel(fleetConfig{members: c.members, min: c.min, budget: c.budget, checked: true, waves: &c.waveConfig}).explore()
			if t.Logf("model: %d states, %d steps", v.states, v.edges); v.broken != "" {
				t.Error(v)
			}
		})
	}
}
