package decide

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A View is the input of [Next]: one member's snapshot of the shared record, the membership and its own process.
//
// No method changes its View. Most take a pointer only because a View is large; one that needs a modified View has a
// value receiver, and works on that copy.
type View struct {
	// Now is the wall-clock time, for timestamps in the record. Timeouts use [LocalTimers] instead.
	Now time.Time
	// Self is the ID of the local member.
	Self string
	// Boot is the ID of the local process. It changes with every restart.
	Boot string
	// Members lists the current members with their roles and health, sorted by ID.
	Members []cluster.Member
	// Local holds the facts that only this process knows.
	Local Local

	// Run is the shared state of the current or most recent upgrade or rollback.
	Run runstate.Run
	// Rev is the revision at which Run was read. A write succeeds only if it is still current.
	Rev tracking.Revision
	// Plan holds the members and rules that were fixed for Run. It is zero until the coordinator has written it, and in
	// a follower's control loop.
	Plan runstate.Plan
	// Reports holds each member's latest report, by ID. A follower's control loop reads only its own. A method that
	// "needs the reports" requires a view with all of them.
	Reports map[string]runstate.Report
	// Libraries holds the library versions of the members that have just been asked, by ID. See [View.Library].
	Libraries map[string]string

	// Fleet reports whether the members are identical replicas that may join and leave at any time. It selects
	// the [Rules], and no decision reads it otherwise.
	Fleet bool
	// MinAvailable is the number of other fleet members that must serve while one restarts.
	MinAvailable int
	// Rewound reports whether a fleet's database has lost a write of Run that this member has seen.
	Rewound bool

	// NamedTarget is the rollback target that the operator's request names, or "" if it names none.
	NamedTarget string

	// AsPlanned is true if PlannedMembers is already known to be true, which saves a scan of all members.
	AsPlanned bool
	// Codec is the codec that decoded Run, for reuse when writing it. It may be nil.
	Codec *runstate.RunCodec

	// outageCache holds the result of outage during one step of the coordinator. It is nil at other times.
	outageCache *outage
}

// Leads reports whether the local member is the leader, and therefore the coordinator.
func (v *View) Leads() bool { return v.IsLeader(v.Self) }

// Standalone reports whether the cluster has exactly one member.
func (v *View) Standalone() bool { return len(v.Members) == 1 }

// MemberOf returns the member with the given ID, and whether it exists.
func (v *View) MemberOf(id string) (cluster.Member, bool) {
	i, found := slices.BinarySearchFunc(v.Members, id, func(m cluster.Member, id string) int {
		return strings.Compare(string(m.ID), id)
	})
	if !found {
		return cluster.Member{}, false
	}
	return v.Members[i], true
}

// WithDown returns a copy of v in which the member id is unhealthy, because it may stop although it still responds.
func (v View) WithDown(id string) View {
	v.Members = slices.Clone(v.Members)
	for i, m := range v.Members {
		if string(m.ID) == id {
			v.Members[i].Healthy = false
		}
	}
	return v
}

// anyMember reports whether ok is true for the ID of any member.
func (v *View) anyMember(ok func(id string) bool) bool {
	return slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return ok(string(m.ID)) })
}

// Addr returns the API address of member, or "" if the member is unknown.
func (v *View) Addr(member string) string {
	m, _ := v.MemberOf(member)
	return m.Addr
}

// TurnResult returns the result that member has reported for its turn in this run, or nil if there is none.
func (v *View) TurnResult(member string) *runstate.LastWord {
	result := v.Reports[member].Last
	if result == nil || result.Run != v.Run.ID {
		return nil
	}
	return result
}

// CheckResult returns the result of the prerequisite checks of member for this run, or nil if it has reported none.
func (v *View) CheckResult(member string) *runstate.Checked {
	check := v.Reports[member].Checked
	if check == nil || check.Run != v.Run.ID {
		return nil
	}
	return check
}

// describeVersion returns the version of a member for a message, with a remark if the information may be out of date.
func (v *View) describeVersion(id string) string {
	if id == v.Self && v.Local.ServedBy != "" {
		return v.Local.Version + " (its old process still serves with " + v.Local.ServedBy + ")"
	}
	if id == v.Self {
		return v.Local.Version
	}

	report := v.Reports[id]
	if report.Version == "" {
		return "?"
	}
	if v.reportPredatesRollback(id) {
		// The report still names the binary that was rolled back, so show the version before it. The turn has that
		// version; the report's Previous is only a fallback, because a member may keep several previous binaries.
		return cmp.Or(v.Run.Turn(id).From, report.Previous, "?")
	}
	if !v.Healthy(id) {
		return report.Version + " (last known; it does not answer)"
	}

	// A report from before this run may be out of date. If members fetch the release by wave, that goes unremarked:
	// they have nothing to report about the run until their wave is near.
	reportedInRun := report.HoldsFor == v.Run.ID || v.TurnResult(id) != nil || v.CheckResult(id) != nil
	if !reportedInRun && !v.FetchesByWave() {
		return report.Version + " (last known)"
	}
	return report.Version
}

// reportPredatesRollback reports whether the turn of member shows a local rollback, while its report still describes
// the binary that was rolled back.
func (v *View) reportPredatesRollback(member string) bool {
	turn := v.Run.Turn(member)
	rolledBack := turn != nil && turn.State == tracking.TurnFailed && turn.Reason == reasons.PutBack
	return rolledBack && v.Reports[member].Program == turn.Digest
}
