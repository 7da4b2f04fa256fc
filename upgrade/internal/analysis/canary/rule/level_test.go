package rule

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// An accepted error rate must stay quiet for an hour of chance, and eight times that rate must not.
func TestAcceptedErrorRate(t *testing.T) {
	random := rand.New(rand.NewPCG(uint64(tiertest.Seed(t)), 0))
	second := func(percent int) traffic.Sample {
		c := traffic.Counts{Begun: 20}
		for range c.Begun {
			if random.IntN(100) < percent {
				c.Failed++
			}
		}
		c.Good = c.Begun - c.Failed
		return traffic.Sample{Reached: true, Routes: map[string]traffic.Counts{"GET /": c}}
	}
	var history History
	for range 600 {
		history.Add(second(0), true)
	}

	for _, percent := range []int{3, 4, 7, 8, 10} {
		j := New(history.Baseline())
		// awaitNew returns the first finding in an hour that is not accepted.
		awaitNew := func(percent int) Finding {
			for range 3600 {
				if f, _ := j.Add(second(percent), false); f.Verdict >= Degraded && !f.Accepted {
					return f
				}
			}
			return Finding{}
		}

		shown := awaitNew(percent)
		if shown.Verdict != Degraded {
			t.Fatalf("%d%%: %+v", percent, shown)
		}
		j.Accept(strings.Fields(shown.Keys))
		if f := awaitNew(percent); f.Verdict != Fine {
			t.Errorf("%d%% was accepted as %q, and is reported again: %+v", percent, shown.Keys, f)
		}
		if f := awaitNew(8 * percent); f.Verdict != Degraded {
			t.Errorf("%d%% was accepted as %q, which hides %d%%", percent, shown.Keys, 8*percent)
		}
	}
}
