package situation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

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
func Ended(s *api.Status) bool { return Finished(s) || runFailed(s) }

// runFailed reports whether the run has ended without success.
func runFailed(s *api.Status) bool { return is(s, tracking.Failed) }

// is reports whether the run has the given status.
func is(s *api.Status, status tracking.Status) bool { return s.Status == string(status) }

// waitsFor reports whether s reports a wait with the given reason.
func waitsFor(s *api.Status, reason string) bool {
	return s.Waiting != nil && s.Waiting.Reason == reason
}

// waitsForOperator reports whether s reports a wait that may last until a person acts.
func waitsForOperator(s *api.Status) bool {
	return s.Waiting != nil && ReasonOf(s.Waiting.Reason).Wait == Manual
}

// value returns *text, or "" if text is nil.
func value(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// runOf returns the run of s, or an empty one. It never returns nil.
func runOf(s *api.Status) *api.StatusRun { return cmp.Or(s.Run, &api.StatusRun{}) }

// feedOf returns the state of automatic updates in s, or an empty one. It never returns nil.
func feedOf(s *api.Status) *api.StatusFeed { return cmp.Or(s.Feed, &api.StatusFeed{}) }

// RollbackOf returns what a rollback would do. It is empty for a stale status, which does not tell.
func RollbackOf(s *api.Status) *api.StatusRollback { return cmp.Or(s.Rollback, &api.StatusRollback{}) }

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
	return feedOf(s).WithdrawnReleases[version]
}

// upgradeWithdrawn reports whether the run is an upgrade to a release that its maintainer has withdrawn.
func upgradeWithdrawn(s *api.Status) bool {
	return s.Run != nil && !IsRollback(s.Run) && Withdrawal(s, s.Run.To) != ""
}

// InFlight reports whether a member in that state is in the middle of its turn.
func InFlight(state string) bool {
	switch tracking.State(state) {
	case tracking.Granted, tracking.Claimed, tracking.Prepared,
		tracking.Restarting, tracking.Rejoining, tracking.Accepted:
		return true
	}
	return false
}

// InFlightIDs returns the members that are in the middle of their turns.
func InFlightIDs(s *api.Status) []string {
	return ids(s, func(m api.StatusMember) bool { return InFlight(m.State) })
}

// Restarting reports whether a member has left for its restart, and does not respond yet.
func Restarting(m *api.StatusMember) bool {
	hasLeft := m.State == string(tracking.Restarting) || m.State == string(tracking.Rejoining)
	return hasLeft && !m.Healthy
}

// Excluded reports whether an operator has excluded a member from the run, and it has not returned since.
func Excluded(s *api.Status, m *api.StatusMember) bool {
	if s.Run == nil || !slices.Contains(s.Run.Forgotten, m.ID) {
		return false
	}
	// An exclusion lasts at least until the end of the run.
	return Working(s) || !m.Healthy
}

// Down returns the members that do not respond, and are not excluded.
func Down(s *api.Status) []string {
	return ids(s, func(m api.StatusMember) bool { return !m.Healthy && !Excluded(s, &m) })
}

// anyRuns reports whether some member runs version.
func anyRuns(s *api.Status, version string) bool {
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool { return m.Version == version })
}

// OffTarget reports whether a member runs a version other than the target of the run.
func OffTarget(s *api.Status, m *api.StatusMember) bool {
	// After a finished run, the server has the verdict, unless its status is stale.
	if !s.Stale && Finished(s) && m.Healthy {
		return m.Expected != ""
	}

	// An unreachable member of a large fleet catches up when it returns.
	if Large(s) && s.Fleet != nil && !m.Healthy {
		return false
	}

	target := runOf(s).To
	if target == "" || m.Version == "" {
		return false
	}
	return m.Version != target && !Excluded(s, m)
}

// leftBehind reports whether a finished rollback should count as failed, because a member still runs another version
// although it was neither excluded by the operator nor tolerated under --max-failures.
func leftBehind(s *api.Status) bool {
	tolerated := Tolerated(s)

	behind := 0
	for _, member := range s.Members {
		if isLeftBehind(s, &member) && !slices.Contains(tolerated, member.ID) {
			behind++
		}
	}

	if behind == 0 {
		return false
	}
	if s.Fleet == nil {
		return true
	}
	// In a fleet, --max-failures also covers the members that got no turn.
	return behind+len(tolerated) > Rollout(s).MaxFailures
}

// isLeftBehind reports whether member is off the target although the operator has not excluded it. In a fleet, only a
// member that serves counts.
func isLeftBehind(s *api.Status, member *api.StatusMember) bool {
	if !OffTarget(s, member) || slices.Contains(s.Run.Forgotten, member.ID) {
		return false
	}
	if s.Fleet != nil {
		return member.Healthy && !tooOld(s, member.Version)
	}
	return true
}

// ids returns the IDs of the members that match.
func ids(s *api.Status, match func(api.StatusMember) bool) []string {
	var found []string
	for _, m := range s.Members {
		if match(m) {
			found = append(found, m.ID)
		}
	}
	return found
}

// names lists the first few of ids, and counts the others.
func names(ids []string) string {
	const maxNames, maxLength = 3, 40

	shown := min(len(ids), maxNames)
	for shown > 1 && len(strings.Join(ids[:shown], ", ")) > maxLength {
		shown--
	}

	list := strings.Join(ids[:shown], ", ")
	if shown == len(ids) {
		return list
	}
	return fmt.Sprintf("%s and %d more", list, len(ids)-shown)
}

// formatTime formats t for a finding, to the minute and in UTC.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
