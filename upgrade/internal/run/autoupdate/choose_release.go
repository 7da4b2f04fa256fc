package autoupdate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/steady"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

const autoBy = decide.ByPolicy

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

	run         runstate.Run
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

// newer returns the releases for which isNewer is true, newest first.
func (x *facts) newer() (all []feed.Release) {
	if x.feed == nil {
		return nil
	}
	for _, r := range x.feed.Releases {
		if x.isNewer(r) {
			all = append(all, r)
		}
	}
	return all
}

// isNewer reports whether r is in the policy's channel, and would upgrade a member and downgrade none.
func (x *facts) isNewer(r feed.Release) bool { return r.In(x.shared.policy.Channel) && x.isUpgrade(r) }

// isUpgrade reports whether r would upgrade at least one member and downgrade none. r counts as newer than a version
// with which it cannot be compared.
func (x *facts) isUpgrade(r feed.Release) bool {
	upgradesOne := false
	for _, running := range x.versions {
		order, known := x.compare(r, running)
		if known && order < 0 {
			return false
		}
		if !known || order > 0 {
			upgradesOne = true
		}
	}
	return upgradesOne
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
		return waiting(reasons.BelowFloor,
			"wait for a later release; if none was rolled back, tell the maintainer these counters",
			"%s has the counter %d, but %d was installed here: "+
				"after a rollback, only the rolled-back release or a later one can be installed",
			r.Version, r.Counter, x.floor)
	case !served:
		return waiting(reasons.NoPlatform, "ask the maintainer for that build", "%s has no archive for %s", r.Version,
			strings.Join(x.platforms, " and "))
	}

	if why := x.whyRequiredFirst(r); why != nil {
		return why
	}
	return x.whyAwaitsCommit(r)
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
	if why := x.whyStepTooLarge(r); why != nil {
		return why
	}
	if why := x.lostVariant(r); why != nil {
		return why
	}
	if why := x.whyTooEarly(r); why != nil {
		return why
	}
	return x.retryWait(r.Version)
}

// installManually is the advice for a release that only the update policy holds back.
const installManually = "to install it now: latest"

// mixedVersions returns the status entry for members that run different versions.
func (x *facts) mixedVersions() *tracking.Waiting {
	return waiting(reasons.MixedVersions, "bring them to one version: retry, rollback or latest",
		"the members run %s, so nothing is installed automatically", strings.Join(x.versions, " and "))
}

// pick returns the newest release for which whyNot returns nil. If there is none, it returns the most useful reason,
// usually that of the release that becomes eligible first.
func (x *facts) pick(whyNot func(feed.Release) *tracking.Waiting) (*feed.Release, *tracking.Waiting) {
	var best *tracking.Waiting
	for _, release := range x.newer() {
		why := whyNot(release)
		if why == nil {
			return &release, nil
		}
		if best == nil || moreUseful(why, best, release) {
			best = why
		}
	}

	if best == nil {
		return nil, x.upToDate()
	}
	return nil, best
}

// moreUseful reports whether why, the reason against release, is more useful to the operator than best, the reason
// against a newer release.
func moreUseful(why, best *tracking.Waiting, release feed.Release) bool {
	if best.Reason == reasons.RequiredFirst {
		// Keep "an earlier release is required first", unless that release has a more specific reason.
		return release.Required && why.Reason != reasons.TriedBefore && why.Reason != reasons.Withdrawn
	}
	if why.Reason == reasons.AwaitsCommit {
		return true
	}

	// Prefer the wait that ends first.
	if why.Until.IsZero() {
		return false
	}
	return best.Until.IsZero() || why.Until.Before(best.Until)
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
	if why := x.whyNoStep(); why != nil {
		return step{why: why}
	}
	return x.automaticStep()
}

// whyNoStep returns why the policy, the feed or the state of the cluster rules out any automatic step, or nil if a
// release may be picked.
func (x *facts) whyNoStep() *tracking.Waiting {
	mode := x.shared.policy.Mode
	download := x.shared.Download
	switch {
	case x.shared.unreadable != nil:
		return x.shared.unreadable
	case download.running():
		return waiting(reasons.Downloading, "", "%s is downloading %s", download.Member, download.Version)
	case mode == api.AutoOff:
		return waiting(reasons.PolicyTells, "to check now: available", "the policy is off: the feed is not read")
	case x.run.Status == tracking.Working:
		return waiting(reasons.RunInProgress, "", "run %s is in progress", x.run.ID)
	}

	latest, whyNoLatest := x.latest()
	if latest != nil {
		if why := x.whyOperatorGoesFirst(latest); why != nil {
			return why
		}
	}

	// In the notify mode, a latest release has caused a return above. Without a newer release or a usable feed, there
	// is no latest release at all. In all three cases, whyNoLatest therefore holds the reason.
	if mode == api.AutoNotify || len(x.newer()) == 0 || x.whyFeedUnusable() != nil {
		return whyNoLatest
	}
	return x.whyClusterNotReady()
}

// whyClusterNotReady returns why the state of the cluster rules out an automatic download or installation, or nil.
func (x *facts) whyClusterNotReady() *tracking.Waiting {
	switch {
	case x.run.Fleet.Halted != "": // the database may have lost a change of the policy
		return waiting(reasons.CommitsLost, "check the policy, and resume", "%s", x.run.Fleet.Halted)
	case x.unready != nil:
		return x.unready
	case len(x.versions) > 1 && !x.retryCompletesUpgrade():
		return x.mixedVersions()
	}
	return nil
}

// whyOperatorGoesFirst returns why the available release latest has to wait for an operator, or for an operation that
// one has begun. It returns nil if it need not.
func (x *facts) whyOperatorGoesFirst(latest *feed.Release) *tracking.Waiting {
	switch {
	case situation.BlocksUpgrades(x.run.Restart):
		return waiting(reasons.RestartInProgress, "", "a rolling restart is in progress")
	case x.staged() && x.run.By != autoBy:
		return waiting(reasons.AlreadyStaged, "start it, or unstage it",
			"%s was staged by an operator, so automatic updates leave it alone", x.run.Archive.Version)
	case x.shared.policy.Mode == api.AutoNotify:
		return waiting(reasons.PolicyTells, "to install it: latest",
			"%s is available; the policy is to notify", latest.Version)
	}
	return nil
}

// staged reports whether an archive is staged, or being staged, for a run that has not started.
func (x *facts) staged() bool {
	return x.run.Status == tracking.Staging || x.run.Status == tracking.Staged
}

// automaticStep picks a release, and decides whether to download it, start its run, or wait. The caller has checked
// that the policy is download or install, and that the cluster is idle and ready.
func (x *facts) automaticStep() step {
	release, why := x.pick(x.whyNotAutomatic)
	if release == nil {
		return step{why: why}
	}
	entry, _ := release.For(x.platforms)
	digest := string(entry.Digest())

	if x.staged() && x.run.Archive.Digest == digest {
		if why := x.whyNotStart(release.Version); why != nil {
			return step{why: why}
		}
		return step{release: release, start: true}
	}

	if why := x.whyNotDownload(release.Version, digest); why != nil {
		return step{why: why}
	}
	return step{release: release}
}

// whyNotStart returns why the run of the staged version must not start automatically now, or nil if it may.
func (x *facts) whyNotStart(staged string) *tracking.Waiting {
	if x.run.Status == tracking.Staging {
		return waiting(reasons.StillStaging, "", "the members are fetching %s", staged)
	}
	if x.shared.policy.Mode == api.AutoDownload {
		return waiting(reasons.PolicyTells, "to install it: start", "%s is staged; the policy is to download", staged)
	}
	return x.whyOutsideWindow(staged)
}
