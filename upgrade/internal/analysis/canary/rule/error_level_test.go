package rule

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// An accepted error rate must stay quiet for an hour of chance, and eight times that rate must not.
func TestAcceptedErrorRate(t *testing.T) {
	random := rand.New(rand.NewPCG(uint64(tiertest.Seed(t)), 0))

	// failing returns 20 requests a second, each of which fails with that chance.
	failing := func(percent int) workload {
		return func(int) traffic.Sample {
			counts := traffic.Counts{Begun: 20}
			for range counts.Begun {
				if random.IntN(100) < percent {
					counts.Failed++
				}
			}
			counts.Good = counts.Begun - counts.Failed
			return sampleOf(routes{"GET /": counts})
		}
	}
	base := baselineOf(failing(0), 600)

	for _, percent := range []int{3, 4, 7, 8, 10} {
		t.Run(fmt.Sprint(percent, " percent"), func(t *testing.T) {
			judge := New(base)
			shown := firstNewAlarm(judge, failing(percent))
			if shown.Verdict != Degraded {
				t.Fatalf("finding = %+v, want Degraded", shown)
			}

			judge.Accept(strings.Fields(shown.Keys))

			if got := firstNewAlarm(judge, failing(percent)); got.Verdict != Fine {
				t.Errorf("the same rate, accepted as %q: finding = %+v, want none", shown.Keys, got)
			}
			if got := firstNewAlarm(judge, failing(8*percent)); got.Verdict != Degraded {
				t.Errorf("eight times the rate accepted as %q: finding = %+v, want Degraded", shown.Keys, got)
			}
		})
	}
}

// firstNewAlarm returns the first finding in an hour that raises the alarm and is not accepted, if there is one.
func firstNewAlarm(j *Judge, load workload) Finding {
	for second := range 3600 {
		found, _ := j.Add(load(second), false)
		if found.Verdict >= Degraded && !found.Accepted {
			return found
		}
	}
	return Finding{}
}
