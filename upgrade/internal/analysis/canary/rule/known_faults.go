package rule

import (
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// Suspect names a fault that the previous binary is known to have had, by the key of its finding. Less evidence confirms
// that an error rate or an outage continues, so that a fix with the same fault does not pass its trial without an alarm.
func (j *Judge) Suspect(key string) {
	j.level.suspected = finding.ErrorLevel(key)
	j.suspectsOutage = finding.Covers([]string{finding.Outage, finding.Inherited}, key)
}

// judgeSuspectedOutage reports a route that has only failed for a few seconds, if an outage is suspected.
func (j *Judge) judgeSuspectedOutage() Finding {
	if !j.suspectsOutage {
		return Finding{}
	}

	var worst Finding
	for _, r := range j.routes {
		streak := &r.successes
		onlyFails := streak.lastGood == 0 && streak.failedSeconds >= limits.MinFailedSeconds && !streak.refused()
		if !onlyFails || j.ignores(r) {
			continue
		}

		found := Finding{Verdict: Degraded, Text: "still fails every request of a route"}
		worst = worst.Worse(j.labelRoute(found.withRoute(r), finding.Outage, r))
	}
	return worst
}
