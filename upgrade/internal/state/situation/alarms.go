package situation

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The values of api.Alarm.Source.
const (
	AlarmCanary = "canary"
	AlarmBake   = "bake"
	AlarmDamage = "damage"
)

// MemberAlarms returns the alarms in a member's report: for the bake time of the version that it runs, and for a
// damaged replica.
func MemberAlarms(r *api.PeerReport) (all []api.Alarm) {
	if b := r.Bake; b != nil && b.Alarm != "" && (b.Version == r.Version || b.Returned) {
		all = append(all, api.Alarm{Source: AlarmBake, Version: b.Version, Member: r.Member, Text: b.Alarm})
	}
	if r.Damaged != "" {
		all = append(all, api.Alarm{Source: AlarmDamage, Version: r.Version, Member: r.Member, Text: r.Damaged})
	}
	return all
}

// Alarms returns the alarms of s. If s has no list, as from an older server, it collects them from the other fields.
func Alarms(s *api.Status) (all []api.Alarm) {
	if s.Alarms != nil {
		return s.Alarms
	}
	if a := analysis(s); a.Alarm != "" {
		all = append(all, api.Alarm{Source: AlarmCanary, Version: a.Evidence.Version, Text: a.Alarm})
	}
	for _, m := range s.Members {
		all = append(all, MemberAlarms(&api.PeerReport{Member: m.ID, Version: m.Version, Bake: m.Bake, Damaged: m.Damaged})...)
	}
	return all
}

// AlarmOn reports whether one of alarms blames the release version. Damage belongs to its member instead.
func AlarmOn(alarms []api.Alarm, version string) bool {
	return slices.ContainsFunc(alarms, func(a api.Alarm) bool { return a.Source != AlarmDamage && a.Version == version })
}

// Outcome returns how a deploy has ended. Unlike Result, it is not StateOK for a run that has finished under an
// alarm, or whose binary has failed every request.
func Outcome(s *api.Status) State {
	evidence := analysis(s).Evidence
	onlyFailed := evidence.After.Requests > 0 && evidence.After.Failed == evidence.After.Requests
	failing := len(Alarms(s)) > 0 || onlyFailed
	if IsRollback(s.Run) { // what the other release has left behind is not its fault
		targetFailed := onlyFailed && evidence.Version == s.Run.To
		failing = AlarmOn(Alarms(s), s.Run.To) || AwaitsVerdict(s) || targetFailed
	}
	if Result(s) == StateOK && failing {
		return StateAlarm
	}
	return Result(s)
}

// Installed reports whether the archive with that digest is the target of a finished upgrade, and every member runs it.
func Installed(s *api.Status, digest string) bool {
	return Finished(s) && s.Run != nil && s.Run.Archive == digest && len(Tolerated(s)) == 0 &&
		!slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
			return m.Version != s.Run.To || m.AtPath != "" || m.State != "done" && m.State != "skipped"
		})
}
