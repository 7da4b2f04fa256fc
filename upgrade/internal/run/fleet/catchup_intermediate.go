package fleet

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A catchUpStep is the release that a member installs next in order to catch up.
type catchUpStep struct {
	archive runstate.Archive
	release archive.Verified // zero if the previous binary is used
}

// obtain fetches and verifies the release to install next, normally the target of v. If the fleet's archive has no
// build for this machine, obtain fetches one from the feed. If this binary does not trust the target's keys, obtain
// picks the newest required release that it does trust, as an intermediate step.
func (m *Member) obtain(ctx context.Context, v *decide.View) (catchUpStep, error) {
	target := v.Run.Fleet.Target
	release, err := m.Staging.Obtain(ctx, m.soloRun(v, target))
	if untrusted(err) || reasonOf(err) == archive.NoPlatform {
		return m.obtainFromFeed(ctx, v, err)
	}
	return catchUpStep{archive: target, release: release}, err
}

// obtainFromFeed fetches a release from the feed, for a member that cannot use the fleet's archive because of cause. It
// takes the first that works: another archive of the target version, or an intermediate release on the way to it.
func (m *Member) obtainFromFeed(ctx context.Context, v *decide.View, cause error) (catchUpStep, error) {
	target := v.Run.Fleet.Target
	feedProblem := "the feed has no other archive or required release for this member, unless it is withdrawn"
	candidates, err := m.Detours(ctx, v.Local.Version, target.Version, m.started.Platform().String())
	if err != nil {
		feedProblem = "the feed cannot help: " + err.Error()
	}

	for _, candidate := range candidates {
		if candidate.Digest == target.Digest { // the fleet's archive, which has already failed
			continue
		}
		run := m.soloRun(v, candidate)
		isTarget := candidate.Version == target.Version
		if !isTarget && !intermediateMayHelp(&run, cause) {
			continue
		}

		release, err := m.Staging.Obtain(ctx, run)
		if err == nil {
			return catchUpStep{archive: candidate, release: release}, nil
		}
		feedProblem = fmt.Sprintf("%s from the feed: %v", candidate.Version, err)
		if isTarget && untrusted(err) {
			// The feed has the target for this machine, but this binary lacks the keys to verify it. With that cause,
			// the loop tries the intermediate releases, which come later and may bring newer keys.
			cause = err
		}
	}

	return catchUpStep{}, fmt.Errorf("cannot use the archive of %s: %v; %s",
		target.Version, withoutUploadRemedy(cause), feedProblem)
}

// intermediateMayHelp reports whether run, which installs an intermediate release, may help a member that cannot use
// the target's archive because of cause. Such a release helps only by bringing newer keys, and only in an upgrade.
func intermediateMayHelp(run *runstate.Run, cause error) bool {
	return untrusted(cause) && run.Kind != tracking.KindRollback
}

// withoutUploadRemedy drops the remedy from an *archive.Error, since that is meant for an upload. It returns any other
// error unchanged.
func withoutUploadRemedy(err error) error {
	var invalid *archive.Error
	if !errors.As(err, &invalid) {
		return err
	}
	detail, _, _ := strings.Cut(invalid.Detail, ";")
	return errors.New(detail)
}

// runsIntermediate reports whether the running binary was installed only as a step toward the fleet's target, because
// it has the keys to verify that release.
func (m *Member) runsIntermediate() bool {
	return version.Same(m.started.Journal.Now().Fleet.Via, m.started.Identity.Version)
}

// untrusted reports whether err means that too few of this binary's keys have signed an archive.
func untrusted(err error) bool {
	return reasonOf(err) == archive.UnknownKey || reasonOf(err) == archive.ThresholdUnmet
}

// reasonOf returns the Reason of the *archive.Error in err, or "" if there is none.
func reasonOf(err error) string {
	if bad := new(archive.Error); errors.As(err, &bad) {
		return bad.Reason
	}
	return ""
}
