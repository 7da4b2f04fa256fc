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
	// The members report their local rollbacks themselves, with the facts that decide on a retry.
	history = slices.DeleteFunc(history, func(e tracking.Ending) bool { return e.Member != "" })
	if err != nil {
		return nil, err
	}
	maps.Copy(s.answers, answers)
	maps.Copy(s.answers, f.c.Peers.Ask(ctx, slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
		job := s.shared.Download
		_, answered := answers[string(m.ID)]
		return answered || !m.Healthy || v.Run.Status == tracking.Working || !m.Leader && (job == nil || job.Member != string(m.ID))
	})))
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
	}
	if !v.Fleet && v.Standalone() {
		s.machine = f.c.Machine
	}
	s.findSource(f.c.Interval)
	s.summarizeMembers()
	s.collectAttempts(history)
	s.correctTimes()
	return s, nil
}

// adoptNewestFeed updates this member's feed if another member reports a newer one. It fetches the feed from that
// member, or in a fleet schedules a poll of the source.
func (f *Follower) adoptNewestFeed(ctx context.Context, s *survey) {
	newest := f.c.Self
	for id, a := range s.answers {
		if a.Feed != nil && a.Feed.Serial > s.answers[newest].Feed.Serial {
			newest = id
		}
	}
	switch {
	case newest == f.c.Self:
	case f.c.Peers.Relayed(): // a feed is too large for the record
		// The loop polls, so that no request waits for the source.
		if s.shared.policy.Mode != api.AutoOff && f.mayPollAgain() {
			if !f.behind.Swap(true) {
				f.Wake()
			}
		}
	default:
		f.fetchFromPeer(ctx, s, newest, false)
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
	for _, m := range s.view.Members {
		id := string(m.ID)
		a, answered := s.answers[id]
		if !answered && m.Healthy {
			r := s.view.Reports[id]
			a.Version = r.Version
			a.Platform = r.Platform
			a.Previous = r.Previous
		}
		// A member of a fleet that cannot catch up must not keep releases from all others.
		if late := s.view.Fleet && s.view.Drift(id) != "" && s.view.AnyRuns(s.view.Drift(id)); a.Version != "" && !late {
			s.versions, s.platforms = append(s.versions, s.feedSpelling(a.Version)), append(s.platforms, a.Platform)
		}
		s.floor = max(s.floor, a.Floor)
		s.hasPrevious = s.hasPrevious || a.Previous != ""
		switch {
		case s.view.Fleet && a.Version == "": // skipped, or has only just joined
		case !m.Healthy && !answered || s.view.Reports != nil && a.Version == "":
			s.unready = waiting(reasons.MemberUnhealthy, "bring it back, or remove it from the cluster", "%s does not answer", id)
		case m.Leader && answered && a.Feed == nil:
			s.unready = waiting(reasons.NoFeed, "configure the feed on every member", "the leader %s follows no feed", id)
		case s.withdrawn(a.Version), situation.AlarmOn(alarms, a.Version): // its bake time must not hold up the fix
		case a.Bake != nil && !a.Bake.Until.IsZero() && (s.unready == nil || s.unready.Reason == reasons.Baking):
			s.unready = until(a.Bake.Until, waiting(reasons.Baking, "", "%s is in its bake time", a.Bake.Version))
		}
	}
	if s.leaderID() == "" {
		s.unready = waiting(reasons.MemberUnhealthy, "make sure that enough members are up", "no leader is known")
	}
	slices.Sort(s.versions)
	slices.Sort(s.platforms)
	s.versions, s.platforms = slices.Compact(s.versions), slices.Compact(s.platforms)
}

// collectAttempts fills s.tried and s.attempts with the versions that were tried before and their outcomes, from the
// record and the members' reports. This keeps a failed or rejected release from being chosen again. It also sets
// s.lastAuto, from which the daily limit on automatic upgrades counts.
func (s *survey) collectAttempts(history []tracking.Ending) {
	s.tried = map[string]string{}
	maps.Copy(s.tried, s.shared.Tried)
	s.attempts = map[string]attempts{}
	maps.Copy(s.attempts, s.shared.Attempts)
	// A try has to count even if the history cannot be written.
	if e, ended := s.run.Ending(); ended && !(tracking.History{Runs: history}).Has(e.ID) {
		history = append([]tracking.Ending{e}, history...)
	}
	for _, e := range slices.Backward(history) {
		if e.CancelledBy == autoBy { // an objection has ended it before any member was changed
			continue
		}
		e.From, e.To = s.feedSpelling(e.From), s.feedSpelling(e.To)
		if !e.Started.IsZero() {
			s.addRun(e)
		}
		switch {
		case e.Started.IsZero():
		case e.Kind == tracking.KindRollback:
			s.tried[e.From] = "was rolled back" + decide.By(e.By)
		case e.Result != tracking.EndFinished:
			s.tried[e.To] = "did not succeed in run " + e.ID
		case slices.Contains(s.versions, e.To):
			delete(s.tried, e.To)
		default:
			s.tried[e.To] = "has run here before"
		}
		if e.By == autoBy && slices.Contains(s.versions, e.To) && !s.withdrawn(e.To) && !s.clock.Implausible(e.Started) {
			s.lastAuto = latestOf(s.lastAuto, s.clock.Correct(e.Started))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.answers)) {
		s.addLocalRollbacks(s.answers[id])
		for _, version := range s.answers[id].Failed {
			s.tried[s.feedSpelling(version)] = "was rolled back on " + id
		}
	}
	for _, r := range s.run.Fleet.Retracted {
		s.tried[s.feedSpelling(r.Version)] = "has failed its migration"
		s.addAttempt(r.Version, byOperator, time.Time{})
	}
	s.addFleetRollbacks()
	job := s.shared.Download
	r := s.run
	if r.Status == tracking.None && r.Reason != "" && r.CancelledBy == "" && r.Kind != tracking.KindRollback {
		s.addAttempt(r.Archive.Version, byOperator, time.Time{}) // an operator has unstaged the failed run
	}
	unstagedBeforeStart := r.Status == tracking.None && r.Started.IsZero()
	if job == nil || !unstagedBeforeStart || r.Archive.Version != job.Version || r.CancelledBy == decide.ByMemory {
		return
	}
	// A job fails if it is unstaged while the members fetch the archive.
	if job.Run == r.ID || job.Failed != nil && job.Failed.Reason != reasons.StoreFull {
		s.tried[job.Version] = "was unstaged by an operator"
		s.addAttempt(job.Version, byOperator, time.Time{})
	}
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
	step := s.nextStep()
	status := api.StatusFeed{Policy: s.shared.policy, Problem: s.problem, Waiting: step.why}
	if f.source != nil {
		status.Source = f.source.String()
	}
	if s.feed != nil {
		status.Serial = s.feed.Serial
		status.Expires = s.feed.Expires
		status.WithdrawnReleases = map[string]string{}
		for _, r := range s.feed.Releases {
			if r.Withdrawn != "" {
				status.WithdrawnReleases[r.Version] = r.Withdrawn
			}
		}
	}
	if r, _ := s.latest(); r != nil {
		status.Latest = r.Version
	}
	if r := s.runningWithdrawn(); r != nil {
		status.Withdrawn = r.Version + " was withdrawn: " + r.Withdrawn
	}
	for _, a := range s.answers {
		if a.Feed != nil && a.Feed.CheckedAt.After(status.CheckedAt) {
			status.CheckedAt = a.Feed.CheckedAt
			status.CacheAge = a.Feed.CacheAge
		}
	}
	if leader := s.leaderFeed(); status.Waiting == nil && leader != nil && step.blockedOn(leader) {
		status.Waiting = leader.Obstacle
	}
	if job := s.shared.Download; job != nil {
		d := job.FeedDownload
		a := s.answers[d.Member].Feed
		if d.Run != "" {
			d.Received = d.Size
		} else if a != nil && job.running() {
			d.Received = a.Received
		}
		status.Download = &d
	}
	return status
}
