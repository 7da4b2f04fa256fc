package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// Every invariant of model_waves_check_test.go holds in each of these configurations.
func TestWaveModel(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	pair := tracking.Rollout{Waves: "1,2"}
	tolerant := tracking.Rollout{Waves: "1,2", MaxFailures: 1}

	for _, c := range []struct {
		name         string
		size         int
		members, min int
		budget       fleetBudgets
		waves        waveConfig
	}{
		// Fleets.
		{
			name:    "growing waves",
			size:    small,
			members: 5,
			waves:   waveConfig{rollout: pair},
		},
		{
			name:    "a canary leaves",
			size:    middle,
			members: 4,
			budget:  fleetBudgets{goodbye: 1},
			waves:   waveConfig{rollout: pair},
		},
		{
			name:    "a failure",
			size:    small,
			members: 4,
			budget:  fleetBudgets{unhealthy: 1},
			waves:   waveConfig{rollout: pair},
		},
		{
			name:    "a budget",
			size:    middle,
			members: 4,
			budget:  fleetBudgets{unhealthy: 2},
			waves:   waveConfig{rollout: tolerant},
		},
		{
			name:    "a budget in a wave of three",
			size:    slow,
			members: 5,
			budget:  fleetBudgets{unhealthy: 2},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "1,3", MaxFailures: 1}},
		},
		{
			name:    "a budget and a crash",
			size:    large,
			members: 4,
			budget:  fleetBudgets{crash: 1},
			waves:   waveConfig{rollout: tolerant},
		},
		{
			name:    "max-down",
			size:    small,
			members: 4,
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3", MaxDown: "2"}},
		},
		{
			name:    "max-down of one",
			size:    middle,
			members: 3,
			budget:  fleetBudgets{freeze: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2", MaxDown: "1"}},
		},
		{
			name:    "max-down and a silent member",
			size:    slow,
			members: 4,
			budget:  fleetBudgets{freeze: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3", MaxDown: "2"}},
		},
		{
			name:    "MinAvailable",
			size:    small,
			members: 4,
			min:     2,
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3"}},
		},
		{
			name:    "MinAvailable of one",
			size:    slow,
			members: 3,
			min:     1,
			budget:  fleetBudgets{freeze: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},
		{
			name:    "MinAvailable and a silent member",
			size:    large,
			members: 4,
			min:     2,
			budget:  fleetBudgets{freeze: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3"}},
		},
		{
			name:    "zones",
			size:    small,
			members: 4,
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3", ByZone: true}, zones: "aaba"},
		},
		{
			name:    "zones and a trial without a turn",
			size:    slow,
			members: 4,
			budget:  fleetBudgets{freeze: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "1,2", ByZone: true, MaxFailures: 1}, zones: "baab"},
		},
		{
			name:    "pause-after",
			size:    small,
			members: 4,
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3"}, pauseAfter: 2},
		},
		{
			name:    "pause",
			size:    small,
			members: 4,
			budget:  fleetBudgets{waveBudgets: waveBudgets{pause: 1}},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},
		{
			name:    "cancel",
			size:    middle,
			members: 3,
			budget:  fleetBudgets{cancel: 1, unhealthy: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},
		{
			name:    "rollback now",
			size:    middle,
			members: 3,
			budget:  fleetBudgets{waveBudgets: waveBudgets{now: 1}},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},
		{
			name:    "leadership moves",
			size:    middle,
			members: 4,
			budget:  fleetBudgets{waveBudgets: waveBudgets{move: 1}},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},
		{
			name:    "lost swaps",
			size:    small,
			members: 3,
			budget:  fleetBudgets{waveBudgets: waveBudgets{lost: 2}},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},
		{
			name:    "a slow wave",
			size:    small,
			members: 3,
			budget:  fleetBudgets{slow: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},
		{
			name:    "a newcomer",
			size:    middle,
			members: 3,
			budget:  fleetBudgets{join: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}},
		},

		// Clusters.
		{
			name:    "voters",
			size:    small,
			members: 5,
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "4"}, votes: "vvv--"},
		},
		{
			name:    "promotions",
			size:    small,
			members: 5,
			budget:  fleetBudgets{waveBudgets: waveBudgets{promote: 2}},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}, votes: "vv---"},
		},
		{
			name:    "a crash in a cluster",
			size:    slow,
			members: 5,
			budget:  fleetBudgets{crash: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2", MaxDown: "2"}, votes: "vvv--"},
		},
		{
			name:    "two crashes in a cluster",
			size:    large,
			members: 4,
			budget:  fleetBudgets{crash: 2},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2", MaxDown: "2"}, votes: "v---"},
		},
		{
			name:    "a member is removed",
			size:    slow,
			members: 4,
			budget:  fleetBudgets{goodbye: 1, unhealthy: 1},
			waves:   waveConfig{rollout: tolerant, votes: "v---"},
		},
		{
			name:    "voters without a quorum",
			size:    small,
			members: 4,
			min:     2,
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3"}, votes: "vvvv"},
		},
		{
			name:    "voters without a quorum, one silent",
			size:    slow,
			members: 4,
			min:     2,
			budget:  fleetBudgets{freeze: 1},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "3"}, votes: "vvvv"},
		},
		{
			name:    "rollback now in a cluster",
			size:    slow,
			members: 3,
			budget:  fleetBudgets{unhealthy: 1, waveBudgets: waveBudgets{now: 1}},
			waves:   waveConfig{rollout: tracking.Rollout{Waves: "2"}, votes: "v--"},
		},
	} {
		if !searched(t, c.size) {
			continue
		}

		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			config := fleetConfig{members: c.members, min: c.min, budget: c.budget, checked: true, waves: &c.waves}

			v := newFleetModel(config).explore()

			t.Logf("model: %d states, %d steps", v.states, v.edges)
			if v.broken != "" {
				t.Errorf("want no violation, got %v", v)
			}
		})
	}
}
