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

// autoGap is the least time between two automatic runs: only one way back is kept.
const autoGap = 24 * time.Hour

// facts are all that a choice rests on.
type facts struct {
	now     time.Time
	clock   *steady.Clock        // corrects stored times for steps of the wall clock
	feed    *feed.Feed           // nil before the first one is read
	seen    map[string]time.Time // by seenKey
	problem *tracking.Waiting    // with the source
	shared  sharedState
	machine string // of a standalone server, whose shared value may be a copy from an image

	run         tracking.Run
	lastAuto    time.Time         // when the last automatic run began whose release still runs, corrected
	tried       map[string]string // what became of a version that was tried
	attempts    map[string]attempts
	versions    []string // that run, each once
	platforms   []string
	floor       uint64
	hasPrevious bool              // a member keeps a binary to go back to
	unready     *tracking.Waiting // why the members are not ready for an automatic run
}

func waiting(reason, do, format string, args ...any) *tracking.Waiting {
	return &tracking.Waiting{Reason: reason, Message: fmt.Sprintf(format, args...), Do: do}
}

func until(at time.Time, w *tracking.Waiting) *tracking.Waiting {
	w.Until = at.UTC()
	return w
}

// compare says whether r is newer than the version that runs. The counters decide if the feed lists that too.
func (x *facts) compare(r feed.Release, running string) (order int, known bool) {
	if own := x.feed.Find(running); own != nil {
		return cmp.Compare(r.Counter, own.Counter), true
	}
	return version.Compare(r.Version, running)
}

// newer returns the releases of the channel that would take a member forward and none back, the newest first.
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

// runningWithdrawn returns the release that runs although it was runningWithdrawn; nil if there is none.
func (x *facts) runningWithdrawn() *feed.Release {
	for _, running := range x.versions {
		if r := x.feed.Find(running); r != nil && r.Withdrawn != "" {
			return r
		}
	}
	return nil
}

// whyNotInstallable says why nobody gets r from the feed, even by name; nil if they do.
func (x *facts) whyNotInstallable(r feed.Release) *tracking.Waiting {
	_, served := r.For(x.platforms)
	switch {
	case r.Withdrawn != "":
		return waiting(reasons.Withdrawn, "wait for the next release", "%s was withdrawn: %s", r.Version, r.Withdrawn)
	case r.Paused:
		return waiting(reasons.ReleasePaused, "wait until it is resumed", "the maintainer has paused %s", r.Version)
	case r.Counter < x.floor:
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
		if own := x.feed.Find(running); own != nil && own.Required && own.Commit && own.Withdrawn == "" && own.Counter < r.Counter && x.hasPrevious {
			return waiting(reasons.AwaitsCommit, "if the release is healthy: commit", "%s has to be committed before %s is installed", running, r.Version)
		}
	}
	return nil
}

// whyNotLatest says why r is not what a person gets as the latest.
func (x *facts) whyNotLatest(r feed.Release) *tracking.Waiting {
	if why := x.whyNotRetried(r.Version); why != "" && r.Withdrawn == "" && r.Counter >= x.floor {
		return waiting(reasons.TriedBefore, "wait for the next release, or try this one again: "+retryCommand(r.Version),
			"%s %s, and is not tried again", r.Version, why)
	}
	return x.whyNotInstallable(r)
}

// whyNotAutomatic says why r is not installed by itself now.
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
	oldEnough, inPhase := x.now.Add(minAge(p)), x.rolloutTime(r)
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

func (x *facts) mixedVersions() *tracking.Waiting {
	return waiting(reasons.MixedVersions, "bring them to one version: retry, rollback or latest",
		"the members run %s, so nothing is installed automatically", strings.Join(x.versions, " and "))
}

// withinStepLimit reports whether the step between two versions is at most only.
func withinStepLimit(only, from, to string) (allowed, measured bool) {
	a, aok := version.Numbers(from)
	b, bok := version.Numbers(to)
	if only == "patch" || only == "" && a[0] == 0 {
		return a[0] == b[0] && a[1] == b[1], aok && bok
	}
	return only == "major" || a[0] == b[0] || isDate(from) && isDate(to), only == "major" || aok && bok
}

// isDate reports whether a version begins with a year, so that a change of its first number is no major step.
func isDate(v string) bool {
	_, comparable := version.Compare(v, "1990.0.0") // dates compare only with dates
	return comparable
}

// rolloutTime is when the phased roll-out of r reaches this cluster. One that runs a withdrawn release need not wait.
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

// pick returns the newest release that nothing is against. If there is none, it says what is against the one that
// comes soonest.
func (x *facts) pick(whyNot func(feed.Release) *tracking.Waiting) (*feed.Release, *tracking.Waiting) {
	var best *tracking.Waiting
	for _, r := range x.newer() {
		switch why := whyNot(r); {
		case why == nil:
			return &r, nil
		case best != nil && best.Reason == reasons.RequiredFirst &&
			(!r.Required || why.Reason == reasons.TriedBefore || why.Reason == reasons.Withdrawn):
		case best == nil, best.Reason == reasons.RequiredFirst, why.Reason == reasons.AwaitsCommit,
			!why.Until.IsZero() && (best.Until.IsZero() || why.Until.Before(best.Until)):
			best = why
		}
	}
	return nil, cmp.Or(best, x.upToDate())
}

// upToDate says that there is nothing newer. A channel that the feed lacks may be a typing error, or yet to come.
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

// whyFeedUnusable says why nothing at all is installed from the feed.
func (x *facts) whyFeedUnusable() *tracking.Waiting {
	switch {
	case x.problem != nil:
		return x.problem
	case x.feed == nil:
		return waiting(reasons.FeedNotRead, "to read it now: available", "the feed has not been read yet")
	}
	return nil
}

// latest is what a person gets.
func (x *facts) latest() (*feed.Release, *tracking.Waiting) {
	if why := x.whyFeedUnusable(); why != nil {
		return nil, why
	}
	return x.pick(x.whyNotLatest)
}

// A step is what the policy asks for now: to stage release, or to start it. Otherwise why is set.
type step struct {
	release *feed.Release
	start   bool
	why     *tracking.Waiting
}

func (x *facts) nextStep() step {
	p, job := x.shared.policy, x.shared.Download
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
	case x.run.Fleet.Halted != "": // the policy may be one that an operator has replaced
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

func (x *facts) staged() bool {
	return x.run.Status == tracking.Staging || x.run.Status == tracking.Staged
}

// automaticStep is step for a cluster that is at rest.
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
		if why = x.whyOutsideWindow(r.Version); why == nil {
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

// whyOutsideWindow says why no automatic run begins at this time of the week.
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
