package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// afterCanary is a run of four members after the turn of m2, which has got the verdict. Only m4 has client traffic.
func afterCanary(verdict string) View {
	v := watching("m2")

	m4 := v.Reports["m3"]
	m4.Member = "m4"
	m4.Checked = &runstate.Checked{Run: "R", Target: "new", Traffic: true}
	v.Reports["m4"] = m4
	v.Plan.Members = append(v.Plan.Members, "m4")
	v.Members = append(v.Members, cluster.Member{ID: "m4", Voter: true, Healthy: true})

	v.Run.Rules.Rollout.Waves = "1,2"
	v.Run.Wave = runstate.Wave{Of: "R", Number: 1, Size: 1, Ended: 1}
	v.Run.Analysis.Of = "R"
	v.Run.Analysis.Evidence = &tracking.Analysis{Run: "R", Member: "m2", Verdict: verdict}
	return v
}

// If the canary had no client requests, a member that has clients becomes another canary before the second wave begins.
func TestFirstWaveLastsUntilClientsHaveJudged(t *testing.T) {
	type grant struct {
		member string
		wave   int
		canary bool
	}
	anotherCanary := grant{member: "m4", wave: 1, canary: true}
	secondWave := grant{member: "m3", wave: 2, canary: false}

	noWaves := func(v *View) {
		v.Run.Rules.Rollout = tracking.Rollout{}
		v.Run.Wave = runstate.Wave{}
	}
	asItIs := func(*View) {}
	withRequests := func(v *View) {
		evidence := v.Run.Analysis.Evidence
		evidence.Before.Requests = 100
		evidence.After.Requests = 100
	}
	const idle, passed, degraded = tracking.VerdictNotJudged, tracking.VerdictPassed, tracking.VerdictDegraded

	for name, c := range map[string]struct {
		verdict string
		edit    func(*View)
		want    grant
	}{
		"the canary had no clients": {
			verdict: idle,
			edit:    asItIs,
			want:    anotherCanary,
		},
		"the canary has passed": {
			verdict: passed,
			edit:    asItIs,
			want:    secondWave,
		},
		"degraded by client requests": {
			verdict: degraded,
			edit:    withRequests,
			want:    secondWave,
		},
		"degraded without client requests": {
			verdict: degraded,
			edit:    asItIs,
			want:    anotherCanary,
		},
		"no member has clients": {
			verdict: idle,
			edit:    func(v *View) { v.Reports["m4"].Checked.Traffic = false },
			want:    secondWave,
		},
		"only the leader has clients": {
			verdict: idle,
			edit: func(v *View) {
				v.Reports["m4"].Checked.Traffic = false
				v.Reports["m1"].Checked.Traffic = true
			},
			want: secondWave,
		},
		"the release reports no analysis": {
			verdict: idle,
			edit:    func(v *View) { v.Run.Analysis.Evidence = nil },
			want:    secondWave,
		},
		"canary analysis is skipped": {
			verdict: idle,
			edit:    func(v *View) { v.Run.Overrides = []string{api.CheckCanary} },
			want:    secondWave,
		},
		"no waves, no clients so far": {
			verdict: idle,
			edit:    noWaves,
			want:    grant{member: "m3", canary: true},
		},
		"no waves, the canary has passed": {
			verdict: passed,
			edit:    noWaves,
			want:    grant{member: "m3", canary: false},
		},
	} {
		v := afterCanary(c.verdict)
		c.edit(&v)

		run := Next(v).Run

		if len(run.Turns) != 1 {
			t.Errorf("%s: turns %+v, want one", name, run.Turns)
			continue
		}
		got := grant{member: run.Turns[0].Member, wave: run.Wave.Number, canary: run.Turns[0].Canary}
		if got != c.want {
			t.Errorf("%s: granted %+v, want %+v", name, got, c.want)
		}
	}
}
