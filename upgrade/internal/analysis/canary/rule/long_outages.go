package rule

import (
	"maps"
	"math"
)

// An outage that lasts makes its routes unusable for a comparison. They are the very routes that a rollback is meant to
// restore, so it is judged by them all the same.

// WithLongOutages returns b for a rollback. Routes that were usable until their present outage count as usable still, and
// as failing before the restart.
func (b Baseline) WithLongOutages() Baseline {
	b.Routes = maps.Clone(b.Routes)
	for name, p := range b.Routes {
		b.Routes[name] = p.beforeOutage()
	}
	b.Total = b.Total.beforeOutage()
	return b
}

// beforeOutage returns p without the failed seconds of its present streak, if only those make it unusable. The streak
// itself stays.
func (p Profile) beforeOutage() Profile {
	if p.usable() || p.Good == 0 || !p.alreadyFailing() {
		return p
	}

	// The streak's share of the decaying sums. After hours, rounding errors are all that is left of the time before it.
	streak := float32((1 - math.Pow(decay, float64(p.Streak))) / (1 - decay))
	const roundingError = 0.1
	before := p.Seconds - streak
	failedBefore := p.FailedSeconds - streak
	unusableBefore := failedBefore >= before/2+roundingError
	if unusableBefore {
		return p
	}

	p.FailedSeconds = max(0, failedBefore)
	return p
}
