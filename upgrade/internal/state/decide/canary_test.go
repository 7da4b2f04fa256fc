package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// afterCanary is a run of four members after the turn of m2, which has got the verdict. Only m4 has client traffic.
func afterCanary(verdict string) View {
	v := watching("m2")
	m4 := v.Reports["m3"]
	m4.Member = "m4"
	m4.Checked = &tracking.Checked{Run: "R", Target: "new", Waves: true, Traffic: true}
	v.Reports["m4"], v.Plan.Members = m4, append(v.Plan.Members, "m4")
	v.Members = append(v.Members, cluster.Member{ID: "m4", Voter: true, Healthy: true})
	v.Run.Rules.Rollout.Waves = "1,2"
	v.Run.Wave = tracking.Wave{Of: "R", Number: 1, Size: 1, Ended: 1}
	v.Run.Analysis.Of = "R"
	v.Run.Analysis.Evidence = &tracking.Analysis{Run: "R", Member: "m2", Verdict: verdict}
	return v
}

func TestFirstWaveLastsUntilClientsHaveJudged(t *testing.T) {
	type grant struct {
		member string
		wave   int
		canary bool
	}
	extended := grant{"m4", 1, true}
	second := grant{"m3", 2, false}
	noWaves := func(v *View) { v.Run.Rules.Rollout, v.Run.Wave = tracking.Rollout{}, tracking.Wave{} }
	asItIs := func(*View) {}
	withRequests := func(v *View) {
		e := v.Run.Analysis.Evidence
		e.Before.Requests, e.After.Requests = 100, 100
	}
	const idle, passed, degraded = tracking.VerdictNotJudged, tracking.VerdictPassed, tracking.VerdictDegraded
	for name, c := range map[string]struct {
		verdict string
		edit    func(*View)
		want    grant
	}{
		"the canary had no clients":        {idle, asItIs, extended},
		"the canary has passed":            {passed, asItIs, second},
		"degraded by client requests":      {degraded, withRequests, second},
		"degraded without client requests": {degraded, asItIs, extended},
		"no member has clients":            {idle, func(v *View) { v.Reports["m4"].Checked.Traffic = false }, second},
		"only the leader has clients": {idle, func(v *View) {
			v.Reports["m4"].Checked.Traffic = false
			v.Reports["m1"].Checked.Traffic = true
		}, second},
		"the release reports no analysis": {idle, func(v *View) { v.Run.Analysis.Evidence = nil }, second},
		"canary analysis is skipped":      {idle, func(v *View) { v.Run.Overrides = []string{api.CheckCanary} }, second},
		"no waves, no clients so far":     {idle, noWaves, grant{"m3", 0, true}},
		"no waves, the canary has passed": {passed, noWaves, grant{"m3", 0, false}},
	} {
		v := afterCanary(c.verdict)
		c.edit(&v)
		r := Next(v).Run
		if len(r.Turns) != 1 {
			t.Errorf("%s: turns %+v, want one", name, r.Turns)
		} else if got := (grant{r.Turns[0].Member, r.Wave.Number, r.Turns[0].Canary}); got != c.want {
			t.Errorf("%s: granted %+v, want %+v", name, got, c.want)
		}
	}
}
