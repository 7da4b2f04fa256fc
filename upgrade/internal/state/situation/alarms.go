package situation

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// The values of api.Alarm.Source.
const (
	AlarmCanary = "canary"
	AlarmBake   = "bake"
	AlarmDamage = "damage"
)

// MemberAlarms returns the alarms in a member's report: for the bake time of the version that it runs, and for a
// damaged replica.
func MemberAlarms(report *peerapi.Report) []api.Alarm {
	var alarms []api.Alarm

	if bake := report.Bake; bake != nil && bake.Alarm != "" {
		// Returned means that the version failed after a rollback to it, and that the member runs the newer one again.
		stillApplies := bake.Version == report.Version || bake.Returned
		if stillApplies {
			alarms = append(alarms, api.Alarm{
				Source:  AlarmBake,
				Version: bake.Version,
				Member:  report.Member,
				Text:    bake.Alarm,
			})
		}
	}

	if report.Damaged != "" {
		alarms = append(alarms, api.Alarm{
			Source:  AlarmDamage,
			Version: report.Version,
			Member:  report.Member,
			Text:    report.Damaged,
		})
	}
	return alarms
}

// AlarmOn reports whether one of alarms blames the release version. Damage belongs to its member instead.
func AlarmOn(alarms []api.Alarm, version string) bool {
	return slices.ContainsFunc(alarms, func(alarm api.Alarm) bool {
		return alarm.Source != AlarmDamage && alarm.Version == version
	})
}

// Outcome returns how a deploy has ended. Unlike Result, it is not StateOK for a run that has finished under an
// alarm, or whose binary has failed every request.
func Outcome(s *api.Status) State {
	result := Result(s)
	if result == StateOK && targetIsFailing(s) {
		return StateAlarm
	}
	return result
}

// targetIsFailing reports whether an alarm or failed requests count against the version that the run has installed.
func targetIsFailing(s *api.Status) bool {
	evidence := analysis(s).Evidence
	allRequestsFailed := evidence.After.Requests > 0 && evidence.After.Failed == evidence.After.Requests
	if !IsRollback(s.Run) {
		return len(s.Alarms) > 0 || allRequestsFailed
	}

	// The target of a rollback is not to blame for the alarms and failures that the other release has left behind.
	failedOnTarget := allRequestsFailed && evidence.Version == s.Run.To
	return AlarmOn(s.Alarms, s.Run.To) || AwaitsVerdict(s) || failedOnTarget
}

// Installed reports whether the archive with that digest is the target of a finished upgrade, and every member runs it.
func Installed(s *api.Status, digest string) bool {
	if !Finished(s) || s.Run == nil || s.Run.Archive != digest {
		return false
	}
	if len(Tolerated(s)) > 0 {
		return false
	}

	for _, member := range s.Members {
		turnIsOver := member.State == "done" || member.State == "skipped"
		binaryChanged := member.AtPath != ""
		if !turnIsOver || binaryChanged || member.Version != s.Run.To {
			return false
		}
	}
	return true
}
