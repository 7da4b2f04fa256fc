package situation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// CountServing counts the members of s that serve clients, and summarizes why the others do not.
func CountServing(s *api.Status) Serving {
	serving := Serving{Total: len(s.Members), Needed: 1}
	if s.Fleet != nil {
		serving.Needed = max(1, s.Fleet.MinAvailable)
	}

	membersByReason := map[string][]string{}
	for _, member := range s.Members {
		reason := member.NotServing
		if reason == "" {
			serving.Count++
			continue
		}
		if reason == reasons.MemberUnhealthy && inRestart(s, member.ID) {
			reason = reasons.NotBackYet
		}
		membersByReason[reason] = append(membersByReason[reason], member.ID)
	}

	var causes []string
	for _, reason := range slices.Sorted(maps.Keys(membersByReason)) {
		causes = append(causes, names(membersByReason[reason])+": "+ReasonOf(reason).Summary)
	}
	serving.Why = strings.Join(causes, "; ")
	return serving
}

// unavailable reports whether the status should report an outage (StateUnavailable): fewer members serve than are
// needed, and not merely for the duration of a planned restart.
func (m *moment) unavailable(serving Serving) bool {
	status := &m.Status
	if serving.Total == 0 || serving.Count >= serving.Needed {
		return false
	}

	// Outside a fleet, a running or failed run determines the state, and thus the exit code of the status command.
	runDecides := Working(status) || runFailed(status)
	if m.Fleet == nil && runDecides {
		return false
	}

	// An irreversible migration has left no member in service, which is an outage even during a run.
	if Migration(status) != "" {
		return true
	}

	// Without a run or a rolling restart, no plan explains why too few members serve.
	restartsPlanned := Working(status) || m.RollingRestart.InProgress()
	if !restartsPlanned {
		return true
	}

	// A planned restart is an outage only once a member is late or has another problem.
	return m.anyMemberWith(Overdue, Unready, Unresponsive, OutOfService)
}

// missedMembers returns a warning if members that the last run has excluded are still down. They have no findings of
// their own, but their absence must not look like health.
func (m *moment) missedMembers() []Finding {
	missed := ids(&m.Status, func(member api.StatusMember) bool { return Excluded(&m.Status, &member) })
	if len(missed) == 0 || Working(&m.Status) {
		return nil
	}
	return []Finding{{
		Topic:    TopicServing,
		Severity: Warning,
		Headline: "Not all members are serving",
		Detail:   "The last " + Kind(m.Run) + " has excluded " + names(missed),
	}}
}

// outage returns the critical finding that too few members are serving.
func (m *moment) outage(serving Serving) Finding {
	finding := Finding{Topic: TopicServing, Severity: Critical, Headline: "No member is serving"}
	switch {
	case migrationFailed(&m.Status):
		version := Migration(&m.Status)
		finding.Detail = version + " has started a schema migration (NoWayBack), and is not ready on any member"
	case serving.Count > 0 && serving.Total == 1:
		finding.Headline = fmt.Sprintf("Only one server is serving; at least %d must (MinAvailable)", serving.Needed)
	case serving.Count > 0:
		finding.Headline = fmt.Sprintf("Only %s; at least %d must (MinAvailable)", serving, serving.Needed)
	}
	return finding
}
