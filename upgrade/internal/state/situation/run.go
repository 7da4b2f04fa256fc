package situation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Idle reports whether nothing is staged or running. s.Run may still describe a run that was removed.
func Idle(s api.Status) bool { return s.Status == "" || s.Status == "none" }

// Staged reports whether an archive is staged or being staged.
func Staged(s *api.Status) bool { return is(s, tracking.Staging) || is(s, tracking.Staged) }

// Working reports whether a run is in progress.
func Working(s *api.Status) bool { return is(s, tracking.Working) }

// Finished reports whether the run has ended successfully.
func Finished(s *api.Status) bool { return is(s, tracking.Finished) }

// Ended reports whether the run has finished or failed.
func Ended(s *api.Status) bool { return Finished(s) || is(s, tracking.Failed) }

//go:noinline
func is(s *api.Status, status tracking.Status) bool { return s.Status == string(status) }
func waitsFor(s *api.Status, reason string) bool {
	return s.Waiting != nil && s.Waiting.Reason == reason
}

// value returns *text, or "" if text is nil.
func value(text *string) string { return *cmp.Or(text, new(string)) }

// Cancelling reports whether the run is being cancelled, or was cancelled and is about to be removed.
func Cancelling(s *api.Status) bool { return value(s.Phase) == "cancelling" }

// Halted reports whether a fleet has stopped upgrades because its database lost commits, and waits for an operator.
func Halted(s *api.Status) bool { return waitsFor(s, reasons.CommitsLost) }

// Soaking reports whether the run is only waiting for a healthy new binary to stay healthy long enough to be accepted.
func Soaking(s *api.Status) bool { return waitsFor(s, reasons.Soaking) }

// EngineStalled reports whether the upgrade control loop of the member that sent s has stopped or hangs.
func EngineStalled(s *api.Status) bool { return waitsFor(s, reasons.NotRunning) }

// Single reports whether s has at most one member.
func Single(s *api.Status) bool { return len(s.Members) <= 1 }

// MaxListed is the largest number of members that texts list in full.
const MaxListed = 20

// Large reports whether s has more than MaxListed members.
func Large(s *api.Status) bool { return len(s.Members) > MaxListed }

// IsRollback reports whether run, which may be nil, is a rollback.
func IsRollback(run *api.StatusRun) bool { return run != nil && run.Kind == tracking.KindRollback }

// Kind returns "upgrade" or "rollback".
func Kind(run *api.StatusRun) string {
	if IsRollback(run) {
		return tracking.KindRollback
	}
	return tracking.KindUpgrade
}

// Migration returns the version whose irreversible migration (NoWayBack) has left no member of a fleet in service, or
// "".
func Migration(s *api.Status) string { return cmp.Or(s.Fleet, &api.StatusFleet{}).Migration }

// Rollout returns the waves and limits of the run.
func Rollout(s *api.Status) tracking.Rollout { return cmp.Or(s.Waves, &api.Waves{}).Rollout }

// Tolerated returns the members that have failed without ending the run.
func Tolerated(s *api.Status) []string { return cmp.Or(s.Waves, &api.Waves{}).Failed }

// Expired reports whether the archive is past its expiry date, so that no run can start with it.
func Expired(s *api.Status) bool {
	return s.Run != nil && s.Run.Expires != nil && !s.ObservedAt.Before(*s.Run.Expires)
}

// Withdrawal returns why the maintainer has withdrawn a version; "" if that is not known to have happened.
func Withdrawal(s *api.Status, version string) string {
	return cmp.Or(s.Feed, &api.StatusFeed{}).WithdrawnReleases[version]
}

// InFlight reports whether a member in that state is in the middle of its turn.
func InFlight(state string) bool {
	return slices.Contains([]tracking.State{tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting,
		tracking.Rejoining, tracking.Accepted}, tracking.State(state))
}

// InFlightIDs returns the members that are in the middle of their turns.
func InFlightIDs(s *api.Status) []string {
	return ids(s, func(m api.StatusMember) bool { return InFlight(m.State) })
}

// Restarting reports whether a member has left for its restart, and does not respond yet.
func Restarting(m *api.StatusMember) bool {
	return !m.Healthy && (m.State == string(tracking.Restarting) || m.State == string(tracking.Rejoining))
}

// Excluded reports whether an operator has excluded a member from the run, and it has not returned since.
func Excluded(s *api.Status, m *api.StatusMember) bool {
	return s.Run != nil && slices.Contains(s.Run.Forgotten, m.ID) && (!m.Healthy || Working(s))
}

// Down returns the members that do not respond, and are not excluded.
func Down(s *api.Status) []string {
	return ids(s, func(m api.StatusMember) bool { return !m.Healthy && !Excluded(s, &m) })
}

// OffTarget reports whether a member runs a version other than the target of the run. After a finished run, it relies
// on the server's verdict in m.Expected, except with older servers, whose status has no Rollback section.
func OffTarget(s *api.Status, m *api.StatusMember) bool {
	switch {
	case s.Rollback != nil && Finished(s) && m.Healthy:
		return m.Expected != ""
	case Large(s) && s.Fleet != nil && !m.Healthy: // it catches up when it returns
		return false
	}
	return s.Run != nil && s.Run.To != "" && m.Version != "" && m.Version != s.Run.To && !Excluded(s, m)
}

// leftBehind reports whether a finished rollback should count as failed, because a member still runs another version
// although it was neither excluded by the operator nor tolerated under --max-failures. In a fleet only members that
// serve count, and --max-failures also covers those that got no turn.
func leftBehind(s *api.Status) bool {
	left := len(ids(s, func(m api.StatusMember) bool {
		return OffTarget(s, &m) && !slices.Contains(s.Run.Forgotten, m.ID) && !slices.Contains(Tolerated(s), m.ID) &&
			(s.Fleet == nil || m.Healthy && !tooOld(s, m.Version))
	}))
	return left > 0 && (s.Fleet == nil || left+len(Tolerated(s)) > Rollout(s).MaxFailures)
}

// ids returns the IDs of the members that match.
//
//go:noinline
func ids(s *api.Status, match func(api.StatusMember) bool) (found []string) {
	for _, m := range s.Members {
		if match(m) {
			found = append(found, m.ID)
		}
	}
	return found
}

// names lists the first few of ids, and counts the others.
func names(ids []string) string {
	shown := min(len(ids), 3)
	for shown > 1 && len(strings.Join(ids[:shown], ", ")) > 40 {
		shown--
	}
	if shown == len(ids) {
		return strings.Join(ids, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(ids[:shown], ", "), len(ids)-shown)
}
