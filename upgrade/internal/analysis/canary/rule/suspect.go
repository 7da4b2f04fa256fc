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
func (j *Judge) judgeSuspectedOutage() (f Finding) {
	for _, r := range j.routes {
		s := &r.successes
		onlyFails := s.lastGood == 0 && s.failedSeconds >= limits.MinFailedSeconds && !s.refused()
		if !j.suspectsOutage || !onlyFails || j.ignores(r) {
			continue
		}

		found := Finding{Verdict: Degraded, Text: "still fails every request of a route"}
		f = f.Worse(j.labelRoute(found.withRoute(r), finding.Outage, r))
	}
	return f
}
