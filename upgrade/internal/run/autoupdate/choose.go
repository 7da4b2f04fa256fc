package autoupdate

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/steady"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/window"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const autoBy = decide.ByPolicy

// autoGap is the minimum time between automatic runs, because each run replaces the only rollback target.
const autoGap = 24 * time.Hour

// facts are the inputs for choosing the next release and step.
//
// Three methods explain why a release is not installed, and each includes the one before: whyNotInstallable applies to
// every request, whyNotLatest to the choice of the latest release, and whyNotAutomatic to automatic updates.
type facts struct {
	now     time.Time
	clock   *steady.Clock        // corrects stored times for steps of the wall clock
	feed    *feed.Feed           // nil before the first one is read
	seen    map[string]time.Time // when each release was first seen, by seenKey
	problem *tracking.Waiting    // what is wrong with the feed or its source; nil if nothing
	shared  sharedState
	machine string // identifies a standalone server, whose shared state may be a copy from an image

	run         tracking.Run
	lastAuto    time.Time         // corrected start time of the last automatic run whose release still runs
	tried       map[string]string // the outcome of each version that was tried, as a phrase
	attempts    map[string]attempts
	versions    []string // the distinct versions that members run
	platforms   []string
	floor       uint64
	hasPrevious bool              // a member has a previous binary to roll back to
	unready     *tracking.Waiting // why the members are not ready for an automatic run
}

// waiting returns a status entry that explains why nothing is installed. do is advice for the operator.
func waiting(reason, do, format string, args ...any) *tracking.Waiting {
	return &tracking.Waiting{Reason: reason, Message: fmt.Sprintf(format, args...), Do: do}
}

// until sets the time at which the wait w ends, and returns w.
func until(at time.Time, w *tracking.Waiting) *tracking.Waiting {
	w.Until = at.UTC()
	return w
}

// compare orders r against the running version; order is positive if r is newer. It compares release counters if the
// feed lists the running version, and otherwise version strings.
func (x *facts) compare(r feed.Release, running string) (order int, known bool) {
	if own := x.feed.Find(running); own != nil {
		return cmp.Compare(r.Counter, own.Counter), true
	}
	return version.Compare(r.Version, running)
}

// newer returns the releases in the policy's channel that would upgrade a member and downgrade none, newest first.
func (x *facts) newer() (all []feed.Release) {
	if x.feed == nil {
		return nil
	}
	for _, r := range x.feed.Releases {
		if r.In(x.shared.policy.Channel) && x.isUpgrade(r) {
			all = append(all, r)
		}
	}
	return all
}

// isUpgrade reports whether r would upgrade at least one member and downgrade none. r counts as newer than a version
// with which it cannot be compared.
func (x *facts) isUpgrade(r feed.Release) (isUpgrade bool) {
	for _, running := range x.versions {
		order, known := x.compare(r, running)
		if known && order < 0 {
			return false
		}
		isUpgrade = isUpgrade || !known || order > 0
	}
	return isUpgrade
}

// withdrawn reports whether the feed has withdrawn version.
func (x *facts) withdrawn(version string) bool {
	r := x.feed.Find(version)
	return r != nil && r.Withdrawn != ""
}

// runningWithdrawn returns a withdrawn release that a member is running, or nil.
func (x *facts) runningWithdrawn() *feed.Release {
	for _, running := range x.versions {
		if x.withdrawn(running) {
			return x.feed.Find(running)
		}
	}
	return nil
}

// whyNotInstallable returns why r cannot be installed from the feed even if an operator names its version, or nil if it
// can.
func (x *facts) whyNotInstallable(r feed.Release) *tracking.Waiting {
	_, served := r.For(x.platforms)
	switch {
	case r.Withdrawn != "":
		return waiting(reasons.Withdrawn, "wait for the next release", "%s was withdrawn: %s", r.Version, r.Withdrawn)
	case r.Paused:
		return waiting(reasons.ReleasePaused, "wait until it is resumed", "the maintainer has paused %s", r.Version)
	case r.Counter < x.floor:
		// Downgrade protection: floor is the highest release counter that any member has installed.
		return waiting(reasons.BelowFloor, "wait for a later release; if none was rolled back, tell the maintainer these counters",
			"%s has the counter %d, but %d was installed here: after a rollback, only the rolled-back release or a later one can be installed",
			r.Version, r.Counter, x.floor)
	case !served:
		return waiting(reasons.NoPlatform, "ask the maintainer for that build", "%s has no archive for %s", r.Version,
			strings.Join(x.platforms, " and "))
	}
	for _, step := range slices.Backward(x.newer()) {
		if step.Required && step.Withdrawn == "" && step.Counter < r.Counter && step.Counter >= x.floor {
			if why := x.whyNotRetried(step.Version); why != "" {
				return waiting(reasons.RequiredFirst,
					"have the maintainer withdraw "+step.Version+", or try it again: "+retryCommand(step.Version),
					"%s is blocked by the required release %s, which %s", r.Version, step.Version, why)
			}
			return waiting(reasons.RequiredFirst, "install that release", "%s has to be installed before %s", step.Version, r.Version)
		}
	}
	for _, running := range x.versions {
		own := x.feed.Find(running)
		needsCommit := own != nil && own.Required && own.Commit && own.Withdrawn == ""
		if needsCommit && own.Counter < r.Counter && x.hasPrevious {
			return waiting(reasons.AwaitsCommit, "if the release is healthy: commit", "%s has to be committed before %s is installed", running, r.Version)
		}
	}
	return nil
}

// whyNotLatest returns why r cannot be chosen as the latest release, or nil if it can. In addition to
// whyNotInstallable, it excludes releases that were tried before and get no retry.
func (x *facts) whyNotLatest(r feed.Release) *tracking.Waiting {
	if why := x.whyNotRetried(r.Version); why != "" && r.Withdrawn == "" && r.Counter >= x.floor {
		return waiting(reasons.TriedBefore, "wait for the next release, or try this one again: "+retryCommand(r.Version),
			"%s %s, and is not tried again", r.Version, why)
	}
	return x.whyNotInstallable(r)
}

// whyNotAutomatic returns why r must not be installed automatically now, or nil if it may be. In addition to
// whyNotLatest, it applies the update policy: the size of the version step, the minimum age, the phased rollout and the
// retry delay. It also refuses to add to a mix of versions, or to lose a build variant.
func (x *facts) whyNotAutomatic(r feed.Release) *tracking.Waiting {
	if why := x.whyNotLatest(r); why != nil {
		return why
	}
	if len(x.versions) > 1 && !slices.Contains(x.versions, r.Version) {
		return x.mixedVersions()
	}
	const installManually = "to install it now: latest"
	p := x.shared.policy
	for _, running := range x.versions {
		_, ordered := x.compare(r, running)
		switch allowed, measured := withinStepLimit(p.Only, running, r.Version); {
		case !ordered || !measured:
			return waiting(reasons.VersionUnknown, installManually, "the size of the step from %s to %s is unknown", running, r.Version)
		case !allowed:
			return waiting(reasons.BeyondPolicy, installManually, "the step from %s to %s is larger than the policy allows", running, r.Version)
		}
	}
	if why := x.lostVariant(r); why != nil {
		return why
	}
	oldEnough := x.now.Add(minAge(p))
	inPhase := x.rolloutTime(r)
	if seen, ok := x.seen[seenKey(r)]; ok {
		oldEnough = x.clock.Correct(seen).Add(minAge(p))
	}
	switch {
	case inPhase.After(x.now) && inPhase.After(oldEnough):
		return until(inPhase, waiting(reasons.NotInPhase, installManually, "the rollout of %s has not reached this cluster yet", r.Version))
	case oldEnough.After(x.now) && minAge(p) > 0:
		return until(oldEnough, waiting(reasons.TooYoung, installManually, "%s was first seen less than the minimum age ago", r.Version))
	}
	return x.retryWait(r.Version)
}

// mixedVersions returns the status entry for members that run different versions.
func (x *facts) mixedVersions() *tracking.Waiting {
	return waiting(reasons.MixedVersions, "bring them to one version: retry, rollback or latest",
		"the members run %s, so nothing is installed automatically", strings.Join(x.versions, " and "))
}

// withinStepLimit reports whether the change between two versions is at most only, which is "patch", "minor" or
// "major". The default is minor, or patch before 1.0. measured is false if the answer depends on a version that cannot
// be parsed.
func withinStepLimit(only, from, to string) (allowed, measured bool) {
	a, aok := version.Numbers(from)
	b, bok := version.Numbers(to)
	if only == "patch" || only == "" && a[0] == 0 {
		return a[0] == b[0] && a[1] == b[1], aok && bok
	}
	return only == "major" || a[0] == b[0] || version.IsDate(from) && version.IsDate(to), only == "major" || aok && bok
}

// rolloutTime returns when the phased rollout of r reaches this cluster. The cluster's position, from 0 (first) to 1
// (last), is the policy's Wariness, or else a hash of the cluster and the release. The result is zero if r has no
// phased rollout, or a member runs a withdrawn release.
func (x *facts) rolloutTime(r feed.Release) time.Time {
	if r.Rollout() == 0 || x.runningWithdrawn() != nil {
		return time.Time{}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s%s %d", x.shared.Cluster, x.machine, r.Counter))
	share := float64(binary.BigEndian.Uint32(sum[:])) / (1 << 32)
	if w := x.shared.policy.Wariness; w != nil {
		share = *w
	}
	return x.clock.Correct(r.Published).Add(time.Duration(share * float64(r.Rollout()))).Truncate(time.Second)
}

// pick returns the newest release for which whyNot returns nil. If there is none, it returns the most useful reason,
// usually that of the release that becomes eligible first.
func (x *facts) pick(whyNot func(feed.Release) *tracking.Waiting) (*feed.Release, *tracking.Waiting) {
	var best *tracking.Waiting
	for _, r := range x.newer() {
		switch why := whyNot(r); {
		case why == nil:
			return &r, nil
		case best != nil && best.Reason == reasons.RequiredFirst &&
			(!r.Required || why.Reason == reasons.TriedBefore || why.Reason == reasons.Withdrawn):
			// Keep "an earlier release is required first", unless that release has a more specific reason.
		case best == nil, best.Reason == reasons.RequiredFirst, why.Reason == reasons.AwaitsCommit,
			!why.Until.IsZero() && (best.Until.IsZero() || why.Until.Before(best.Until)):
			best = why
		}
	}
	return nil, cmp.Or(best, x.upToDate())
}

// upToDate returns the status entry for a feed that has nothing newer. It mentions if the policy's channel has no
// release, because the name may be misspelled.
func (x *facts) upToDate() *tracking.Waiting {
	why := waiting(reasons.UpToDate, "", "the feed has nothing newer than %s", strings.Join(x.versions, " and "))
	if r := x.runningWithdrawn(); r != nil {
		why.Message += " (" + r.Version + " was withdrawn)"
	}
	channel := cmp.Or(x.shared.policy.Channel, feed.Stable)
	known := func(r feed.Release) bool { return slices.Contains(r.Channels, channel) }
	if channel != feed.Stable && x.feed != nil && !slices.ContainsFunc(x.feed.Releases, known) {
		why.Message += ", and no release in the channel " + channel
		why.Do = "if that name is wrong, set the policy again"
	}
	return why
}

// whyFeedUnusable returns why nothing at all can be installed from the feed, or nil if the feed is usable.
func (x *facts) whyFeedUnusable() *tracking.Waiting {
	switch {
	case x.problem != nil:
		return x.problem
	case x.feed == nil:
		return waiting(reasons.FeedNotRead, "to read it now: available", "the feed has not been read yet")
	}
	return nil
}

// latest returns the release that the "latest" command would install, or the reason why there is none.
func (x *facts) latest() (*feed.Release, *tracking.Waiting) {
	if why := x.whyFeedUnusable(); why != nil {
		return nil, why
	}
	return x.pick(x.whyNotLatest)
}

// A step is the action that the update policy calls for: staging release or, if start is set, starting its run. If
// there is nothing to do, why gives the reason.
type step struct {
	release *feed.Release
	start   bool
	why     *tracking.Waiting
}

// nextStep returns the action that the update policy calls for now, or the reason why there is none.
func (x *facts) nextStep() step {
	p := x.shared.policy
	job := x.shared.Download
	latest, why := x.latest()
	switch {
	case x.shared.unreadable != nil:
		why = x.shared.unreadable
	case job.running():
		why = waiting(reasons.Downloading, "", "%s is downloading %s", job.Member, job.Version)
	case p.Mode == api.AutoOff:
		why = waiting(reasons.PolicyTells, "to check now: available", "the policy is off: the feed is not read")
	case x.run.Status == tracking.Working:
		why = waiting(reasons.RunInProgress, "", "run %s is in progress", x.run.ID)
	case latest != nil && x.run.Restart.InProgress():
		why = waiting(reasons.RestartInProgress, "", "a rolling restart is in progress")
	case latest != nil && x.staged() && x.run.By != autoBy:
		why = waiting(reasons.AlreadyStaged, "start it, or unstage it", "%s was staged by an operator, so automatic updates leave it alone", x.run.Archive.Version)
	case latest != nil && p.Mode == api.AutoNotify:
		why = waiting(reasons.PolicyTells, "to install it: latest", "%s is available; the policy is to notify", latest.Version)
	case p.Mode == api.AutoNotify, len(x.newer()) == 0, x.whyFeedUnusable() != nil:
	case x.run.Fleet.Halted != "": // the database may have lost a change of the policy
		why = waiting(reasons.CommitsLost, "check the policy, and resume", "%s", x.run.Fleet.Halted)
	case x.unready != nil:
		why = x.unready
	case len(x.versions) > 1 && !x.retryCompletesUpgrade():
		why = x.mixedVersions()
	default:
		return x.automaticStep()
	}
	return step{why: why}
}

// staged reports whether an archive is staged, or being staged, for a run that has not started.
func (x *facts) staged() bool {
	return x.run.Status == tracking.Staging || x.run.Status == tracking.Staged
}

// automaticStep picks a release, and decides whether to download it, start its run, or wait. The caller has checked
// that the policy is download or install, and that the cluster is idle and ready.
func (x *facts) automaticStep() step {
	r, why := x.pick(x.whyNotAutomatic)
	if r == nil {
		return step{why: why}
	}
	a, _ := r.For(x.platforms)
	job, dailyLimitEnd := x.shared.Download, x.lastAuto.Add(autoGap)
	switch ours := x.staged() && x.run.Archive.Digest == string(a.Digest()); {
	case ours && x.run.Status == tracking.Staging:
		why = waiting(reasons.StillStaging, "", "the members are fetching %s", r.Version)
	case ours && x.shared.policy.Mode == api.AutoDownload:
		why = waiting(reasons.PolicyTells, "to install it: start", "%s is staged; the policy is to download", r.Version)
	case ours:
		why = x.whyOutsideWindow(r.Version)
		if why == nil {
			return step{release: r, start: true}
		}
	case dailyLimitEnd.After(x.now) && x.run.Committed.IsZero() && !x.staged():
		why = until(dailyLimitEnd, waiting(reasons.DailyLimit, "if the release is healthy: commit; or, to install it now: latest",
			"%s waits: the last automatic upgrade began less than a day ago", r.Version))
	case job != nil && job.Failed != nil && job.Digest == string(a.Digest()) && job.Failed.Until.After(x.now):
		why = job.Failed
	default:
		return step{release: r}
	}
	return step{why: why}
}

// whyOutsideWindow returns why the maintenance window keeps the staged version from being installed now. It returns nil
// if the window is open, or the policy has none.
func (x *facts) whyOutsideWindow(staged string) *tracking.Waiting {
	text := x.shared.policy.Window
	if text == "" {
		return nil
	}
	w, err := window.Parse(text)
	if err != nil {
		return waiting(reasons.OutsideWindow, "set the policy again", "%v", err)
	}
	if opens := w.Next(x.now); opens.After(x.now) {
		return until(opens, waiting(reasons.OutsideWindow, "to install it now: start", "%s is staged, and waits for the window %s", staged, text))
	}
	return nil
}
