package autoupdate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A survey is a snapshot of the cluster and the feed: the facts, and the data that they were derived from.
type survey struct {
	facts
	view            decide.View
	answers         map[string]api.PeerReport // reports of the members that were asked, and of this one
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
func (s *survey) leaderFeed() *api.PeerFeed { return s.answers[s.leaderID()].Feed }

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
func (f *Follower) buildSurvey(ctx context.Context, v *decide.View, answers map[string]api.PeerReport) (s *survey, err error) {
	s = &survey{view: *v, answers: map[string]api.PeerReport{}}
	s.shared, err = f.loadShared(ctx)
	if err != nil {
		return nil, err
	}
	history, err := f.c.Record.History(ctx)
	if err != nil {
		return nil, err
	}
	// The members report their local rollbacks themselves, with the facts that decide on a retry.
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
	s.collectAttempts(history)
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

// adoptNewestFeed updates this member's feed if another member reports a newer one. It fetches the feed from that
// member, or in a fleet schedules a poll of the source.
func (f *Follower) adoptNewestFeed(ctx context.Context, s *survey) {
	newest := f.c.Self // the member with the highest serial so far
	for id, report := range s.answers {
		if report.Feed != nil && report.Feed.Serial > s.answers[newest].Feed.Serial {
			newest = id
		}
	}
	if newest == f.c.Self {
		return
	}
	if !f.c.Peers.Relayed() { // outside a fleet, members reach each other directly
		f.fetchFromPeer(ctx, s, newest, false) // false: that member need not poll the source first
		return
	}

	// A fleet communicates through the record, for which a feed is too large. The loop polls the source instead, so
	// that no request waits for it.
	if s.shared.policy.Mode != api.AutoOff && f.mayPollAgain() {
		alreadyScheduled := f.behind.Swap(true)
		if !alreadyScheduled {
			f.Wake()
		}
	}
}

// sourceFor returns member if its last poll succeeded, or else another member that has polled successfully since member
// began to fail. If there is none, it returns member's problem.
func (s *survey) sourceFor(member string, interval time.Duration) (string, *tracking.Waiting) {
	problem := s.answers[member].Feed.Problem
	if problem == nil {
		return member, nil
	}
	for _, id := range slices.Sorted(maps.Keys(s.answers)) {
		a := s.answers[id].Feed
		reachesSource := a != nil && a.Problem == nil && s.now.Sub(a.CheckedAt) < 2*interval
		if reachesSource && !a.CheckedAt.Before(problem.Since) {
			return id, nil
		}
	}
	return "", problem
}

// findSource sets s.downloader to a member that can reach the feed's source, and s.problem if the feed is unreachable,
// invalid or expired. It prefers the leader.
func (s *survey) findSource(interval time.Duration) {
	first := s.leaderID()
	if s.leaderFeed() == nil {
		first = s.view.Self
	}
	s.downloader, s.problem = s.sourceFor(first, interval)
	if !s.view.Leads() { // the leader polls the source, and a member's forged feed must not block it
		s.problem = cmp.Or(s.problem, s.peerFeedProblem)
	}
	if s.feed == nil || s.problem != nil {
		return
	}
	if no := s.feed.Expired(s.now); no != nil {
		s.problem = asWaiting(no)
		s.problem.Since = s.feed.Expires
	}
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
		blockedByFault := s.unready != nil && s.unready.Reason != reasons.Baking // takes precedence over a bake time
		if bake := s.bakeToAwait(&report, alarms); bake != nil && !blockedByFault {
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

// reportOrRecorded returns the answer of member. For a healthy member without one, it falls back to the version,
// platform and previous binary that the record has.
func (s *survey) reportOrRecorded(member cluster.Member) api.PeerReport {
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
func (s *survey) memberFault(member cluster.Member, report *api.PeerReport) *tracking.Waiting {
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
func (s *survey) bakeToAwait(report *api.PeerReport, alarms []api.Alarm) *tracking.Waiting {
	if report.Bake == nil || report.Bake.Until.IsZero() {
		return nil
	}
	if s.withdrawn(report.Version) || situation.AlarmOn(alarms, report.Version) {
		return nil // the bake time of a faulty release must not hold up the fix
	}
	return until(report.Bake.Until, waiting(reasons.Baking, "", "%s is in its bake time", report.Bake.Version))
}

// addMember adds the version, platform, release counter and previous binary of the member id to s.
func (s *survey) addMember(id string, report *api.PeerReport) {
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

// collectAttempts fills s.tried and s.attempts with the versions that were tried before and their outcomes, from the
// record and the members' reports. This keeps a failed or rejected release from being chosen again. It also sets
// s.lastAuto, from which the daily limit on automatic upgrades counts.
func (s *survey) collectAttempts(history []tracking.Ending) {
	s.tried = map[string]string{}
	maps.Copy(s.tried, s.shared.Tried)
	s.attempts = map[string]attempts{}
	maps.Copy(s.attempts, s.shared.Attempts)

	// Include the run that has just ended if the history lacks it, because writing the history may have failed.
	if current, ended := s.run.Ending(); ended && !(tracking.History{Runs: history}).Has(current.ID) {
		history = append([]tracking.Ending{current}, history...)
	}
	for _, ending := range slices.Backward(history) { // oldest first
		s.addEnding(ending)
	}

	for _, id := range slices.Sorted(maps.Keys(s.answers)) {
		s.addLocalRollbacks(s.answers[id])
		for _, version := range s.answers[id].Failed {
			s.tried[s.feedSpelling(version)] = "was rolled back on " + id
		}
	}
	for _, retracted := range s.run.Fleet.Retracted {
		s.tried[s.feedSpelling(retracted.Version)] = "has failed its migration"
		s.addAttempt(retracted.Version, byOperator, time.Time{})
	}
	s.addFleetRollbacks()
	s.addUnstaged()
}

// addEnding adds a run of the history to s.tried, s.attempts and s.lastAuto. Runs must be added oldest first.
func (s *survey) addEnding(run tracking.Ending) {
	if run.CancelledBy == autoBy { // the update policy stopped the run before any member was changed
		return
	}
	run.From = s.feedSpelling(run.From)
	run.To = s.feedSpelling(run.To)
	stillInstalled := slices.Contains(s.versions, run.To) // a member runs the version that the run installed

	if !run.Started.IsZero() {
		s.addRun(run)
		switch {
		case run.Kind == tracking.KindRollback:
			s.tried[run.From] = "was rolled back" + decide.By(run.By)
		case run.Result != tracking.EndFinished:
			s.tried[run.To] = "did not succeed in run " + run.ID
		case stillInstalled:
			delete(s.tried, run.To)
		default:
			s.tried[run.To] = "has run here before"
		}
	}

	countsForDailyLimit := run.By == autoBy && stillInstalled && !s.withdrawn(run.To)
	if countsForDailyLimit && !s.clock.Implausible(run.Started) {
		s.lastAuto = latestOf(s.lastAuto, s.clock.Correct(run.Started))
	}
}

// addUnstaged excludes a release that an operator has unstaged from automatic updates.
func (s *survey) addUnstaged() {
	run := &s.run
	if run.Status != tracking.None { // an unstaged run stays in the record with this status
		return
	}

	unstagedAfterFailure := run.Reason != "" && run.CancelledBy == "" && run.Kind != tracking.KindRollback
	if unstagedAfterFailure {
		s.addAttempt(run.Archive.Version, byOperator, time.Time{})
	}
	if s.downloadUnstagedByOperator() {
		s.tried[run.Archive.Version] = "was unstaged by an operator"
		s.addAttempt(run.Archive.Version, byOperator, time.Time{})
	}
}

// downloadUnstagedByOperator reports whether the release of s.run, which is an unstaged run, was downloaded from the
// feed and then unstaged by an operator before it started.
func (s *survey) downloadUnstagedByOperator() bool {
	download := s.shared.Download
	if download == nil || download.Version != s.run.Archive.Version || !s.run.Started.IsZero() {
		return false
	}
	if s.run.CancelledBy == decide.ByMemory {
		return false // the fleet has unstaged it, because a restored backup had brought back a rolled-back release
	}
	if download.Run == s.run.ID {
		return true
	}

	// A download that is unstaged while members fetch the archive fails. A full store is a failure of its own.
	return download.Failed != nil && download.Failed.Reason != reasons.StoreFull
}

// feedSpelling returns a version as the feed spells it. Its binary, and so the record, may differ by a leading v.
func (x *facts) feedSpelling(version string) string {
	if r := x.feed.Find(version); r != nil {
		return r.Version
	}
	return version
}

// Status returns the feed's section of the status, or nil if this member follows no feed. answers are the reports of
// the other members.
func (f *Follower) Status(ctx context.Context, v *decide.View, answers map[string]api.PeerReport) *api.StatusFeed {
	if !f.Follows() {
		return nil
	}
	s, err := f.buildSurvey(ctx, v, answers)
	if err != nil {
		return &api.StatusFeed{Problem: asWaiting(err), Waiting: asWaiting(err)}
	}
	status := f.status(s)
	return &status
}

// status builds the feed's section of the status from s.
func (f *Follower) status(s *survey) api.StatusFeed {
	next := s.nextStep()
	status := api.StatusFeed{
		Policy:   s.shared.policy,
		Problem:  s.problem,
		Waiting:  next.why,
		Download: s.downloadStatus(),
	}
	// If nothing here prevents the next step, show what has blocked the leader's last attempt at it.
	if leader := s.leaderFeed(); next.why == nil && leader != nil && next.blockedOn(leader) {
		status.Waiting = leader.Obstacle
	}
	if f.source != nil {
		status.Source = f.source.String()
	}

	if s.feed != nil {
		status.Serial = s.feed.Serial
		status.Expires = s.feed.Expires
		status.WithdrawnReleases = map[string]string{}
		for _, release := range s.feed.Releases {
			if release.Withdrawn != "" {
				status.WithdrawnReleases[release.Version] = release.Withdrawn
			}
		}
	}
	if latest, _ := s.latest(); latest != nil {
		status.Latest = latest.Version
	}
	if running := s.runningWithdrawn(); running != nil {
		status.Withdrawn = running.Version + " was withdrawn: " + running.Withdrawn
	}

	// Show the most recent poll of any member.
	for _, report := range s.answers {
		if report.Feed != nil && report.Feed.CheckedAt.After(status.CheckedAt) {
			status.CheckedAt = report.Feed.CheckedAt
			status.CacheAge = report.Feed.CacheAge
		}
	}
	return status
}

// downloadStatus returns the last download with its progress, or nil if there is none.
func (s *survey) downloadStatus() *api.FeedDownload {
	download := s.shared.Download
	if download == nil {
		return nil
	}

	status := download.FeedDownload
	downloader := s.answers[download.Member].Feed
	if download.Run != "" { // it is complete
		status.Received = download.Size
	} else if downloader != nil && download.running() {
		status.Received = downloader.Received
	}
	return &status
}
