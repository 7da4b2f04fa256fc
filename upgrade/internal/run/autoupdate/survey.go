package autoupdate

import (
	"context"
	"maps"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A survey is a snapshot of the cluster and the feed: the facts, and the data that they were derived from.
type survey struct {
	facts
	view            decide.View
	answers         map[string]peerapi.Report // reports of the members that were asked, and of this one
	history         []tracking.Ending         // the runs that have ended, newest first
	downloader      string                    // a member that can reach the source; "" if none can
	peerFeedProblem *tracking.Waiting         // why another member's newer feed was rejected
	fleet           fleetState                // zero outside a fleet
}

func (s *survey) leaderID() string {
	if i := slices.IndexFunc(s.view.Members, func(m cluster.Member) bool { return m.Leader }); i >= 0 {
		return string(s.view.Members[i].ID)
	}
	return ""
}

// leaderFeed returns the leader's report on the feed, or nil if the leader has no feed or has not answered.
func (s *survey) leaderFeed() *peerapi.Feed { return s.answers[s.leaderID()].Feed }

// survey reads the record and queries all members, to gather the facts for choosing an update. The error is an
// *api.Refusal.
func (f *Follower) survey(ctx context.Context) (*survey, error) {
	v, err := f.c.Observe(ctx)
	if err != nil {
		return nil, record.Unavailable(err)
	}
	return f.buildSurvey(ctx, &v, f.c.Peers.Versions(ctx, &v))
}

// loopSurvey gathers the facts for a round of the loop. Only the leader queries all members. A follower queries the
// leader and the downloading member, so that the load does not grow with the square of the cluster's size.
func (f *Follower) loopSurvey(ctx context.Context) (*survey, error) {
	members, err := f.c.Cluster.Members(ctx)
	if err != nil {
		return nil, record.Unavailable(err)
	}
	v := decide.View{Self: f.c.Self, Members: members, Fleet: f.c.Peers.Relayed()}
	if v.Leads() {
		return f.survey(ctx)
	}
	v.Run, err = f.c.Record.Run(ctx)
	if err != nil {
		return nil, err
	}
	return f.buildSurvey(ctx, &v, nil)
}

// buildSurvey gathers the facts for choosing an update from v, the record and the members' reports in answers. It
// queries the leader and the downloading member if their reports are missing.
func (f *Follower) buildSurvey(ctx context.Context, v *decide.View,
	answers map[string]peerapi.Report) (s *survey, err error) {
	s = &survey{view: *v, answers: map[string]peerapi.Report{}}
	s.shared, err = f.loadShared(ctx)
	if err != nil {
		return nil, err
	}
	history, err := f.c.Record.History(ctx)
	if err != nil {
		return nil, err
	}

	// Entries that name a member are local rollbacks. They are dropped, because each member reports its own, along with
	// the facts that decide on a retry.
	history = slices.DeleteFunc(history, func(e tracking.Ending) bool { return e.Member != "" })

	// Complete the reports, which may reveal a newer feed.
	maps.Copy(s.answers, answers)
	maps.Copy(s.answers, f.c.Peers.Ask(ctx, s.membersToAsk()))
	s.answers[f.c.Self] = f.c.Report()
	f.adoptNewestFeed(ctx, s)

	s.now = f.c.Clock.Now()
	s.clock = f.c.Clock
	s.run = v.Run
	s.feed, s.seen = f.currentFeed()
	if v.Fleet {
		// A fleet's machines are short-lived, so the record, not this machine, says when each release was first seen.
		s.fleet, err = f.loadFleetState(ctx)
		if err != nil {
			return nil, err
		}
		s.seen = s.fleet.Seen
	} else if v.Standalone() {
		s.machine = f.c.Machine
	}

	// Derive the remaining facts.
	s.findSource(f.c.Interval)
	s.summarizeMembers()
	s.history = s.withLatestEnding(history)
	s.collectAttempts()
	s.correctTimes()
	return s, nil
}

// membersToAsk returns the leader and the downloading member, if they are healthy and s lacks their reports. No member
// is asked during a run.
func (s *survey) membersToAsk() []cluster.Member {
	if s.view.Run.Status == tracking.Working {
		return nil
	}

	var members []cluster.Member
	for _, member := range s.view.Members {
		id := string(member.ID)
		if _, answered := s.answers[id]; answered || !member.Healthy {
			continue
		}
		downloads := s.shared.Download != nil && s.shared.Download.Member == id
		if member.Leader || downloads {
			members = append(members, member)
		}
	}
	return members
}

// summarizeMembers collects the members' versions, platforms and highest release counter in s. It sets s.unready if a
// member's state blocks automatic updates.
func (s *survey) summarizeMembers() {
	alarms := s.view.Alarms(s.answers)
	for _, member := range s.view.Members {
		report := s.reportOrRecorded(member)
		s.addMember(string(member.ID), &report)

		if s.view.Fleet && report.Version == "" {
			continue // the member was skipped, or has only just joined
		}
		if fault := s.memberFault(member, &report); fault != nil {
			s.unready = fault
			continue
		}
		if bake := s.bakeToAwait(&report, alarms); bake != nil && !s.blockedByMemberFault() {
			s.unready = bake
		}
	}
	if s.leaderID() == "" {
		s.unready = waiting(reasons.MemberUnhealthy, "make sure that enough members are up", "no leader is known")
	}

	slices.Sort(s.versions)
	s.versions = slices.Compact(s.versions)
	slices.Sort(s.platforms)
	s.platforms = slices.Compact(s.platforms)
}

// blockedByMemberFault reports whether s.unready already names a member's fault, which takes precedence over a bake
// time.
func (s *survey) blockedByMemberFault() bool {
	return s.unready != nil && s.unready.Reason != reasons.Baking
}

// reportOrRecorded returns the answer of member. For a healthy member without one, it falls back to the version,
// platform and previous binary that the record has.
func (s *survey) reportOrRecorded(member cluster.Member) peerapi.Report {
	report, answered := s.answers[string(member.ID)]
	if !answered && member.Healthy {
		recorded := s.view.Reports[string(member.ID)]
		report.Version = recorded.Version
		report.Platform = recorded.Platform
		report.Previous = recorded.Previous
	}
	return report
}

// memberFault returns the fault of member that blocks automatic updates, judging by its report, or nil if it has none.
func (s *survey) memberFault(member cluster.Member, report *peerapi.Report) *tracking.Waiting {
	id := string(member.ID)
	_, answered := s.answers[id]

	down := !member.Healthy && !answered
	reportMissing := s.view.Reports != nil && report.Version == "" // Reports is nil in the loop of a follower
	if down || reportMissing {
		return waiting(reasons.MemberUnhealthy, "bring it back, or remove it from the cluster",
			"%s does not answer", id)
	}
	if member.Leader && answered && report.Feed == nil {
		return waiting(reasons.NoFeed, "configure the feed on every member", "the leader %s follows no feed", id)
	}
	return nil
}

// bakeToAwait returns the wait for the bake time in a member's report, or nil if automatic updates need not wait.
func (s *survey) bakeToAwait(report *peerapi.Report, alarms []api.Alarm) *tracking.Waiting {
	if report.Bake == nil || report.Bake.Until.IsZero() {
		return nil
	}
	if s.withdrawn(report.Version) || situation.AlarmOn(alarms, report.Version) {
		return nil // the bake time of a faulty release must not hold up the fix
	}
	return until(report.Bake.Until, waiting(reasons.Baking, "", "%s is in its bake time", report.Bake.Version))
}

// addMember adds the version, platform, release counter and previous binary of the member id to s.
func (s *survey) addMember(id string, report *peerapi.Report) {
	// A member of a fleet that cannot catch up must not keep releases from all others.
	lagging := s.view.Fleet && s.view.Drift(id) != "" && s.view.AnyRuns(s.view.Drift(id))
	if report.Version != "" && !lagging {
		s.versions = append(s.versions, s.feedSpelling(report.Version))
		s.platforms = append(s.platforms, report.Platform)
	}

	s.floor = max(s.floor, report.Floor)
	if report.Previous != "" {
		s.hasPrevious = true
	}
}

// feedSpelling returns a version as the feed spells it. Its binary, and so the record, may differ by a leading v.
func (x *facts) feedSpelling(version string) string {
	if r := x.feed.Find(version); r != nil {
		return r.Version
	}
	return version
}
