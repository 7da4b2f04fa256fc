package fleet

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A catchUpStep is the release that a member installs next in order to catch up.
type catchUpStep struct {
	archive tracking.Archive
	release archive.Verified // zero if the previous binary is used
}

// obtain fetches and verifies the release to install next, normally the target of v. If the fleet's archive has no
// build for this machine, obtain fetches one from the feed. If this binary does not trust the target's keys, obtain
// picks the newest required release that it does trust, as an intermediate step.
func (m *Member) obtain(ctx context.Context, v *decide.View) (catchUpStep, error) {
	target := v.Run.Fleet.Target
	rel, err := m.Staging.Obtain(ctx, m.soloRun(v, target))
	if !untrusted(err) && reasonOf(err) != archive.NoPlatform {
		return catchUpStep{target, rel}, err
	}
	cause := err
	detour := "the feed has no other archive or required release for this member, unless it is withdrawn"
	archives, err := m.Detours(ctx, v.Local.Version, target.Version, m.started.Platform().String())
	if err != nil {
		detour = "the feed cannot help: " + err.Error()
	}
	for _, a := range archives {
		r := m.soloRun(v, a)
		isTarget := a.Version == target.Version
		if a.Digest == target.Digest || !isTarget && (!untrusted(cause) || r.Kind == tracking.KindRollback) {
			continue
		}
		if rel, err = m.Staging.Obtain(ctx, r); err == nil {
			return catchUpStep{a, rel}, nil
		}
		if detour = fmt.Sprintf("%s from the feed: %v", a.Version, err); isTarget && untrusted(err) {
			cause = err
		}
	}
	if bad := new(archive.Error); errors.As(cause, &bad) { // its remedy is meant for an upload
		cause = errors.New(strings.Split(bad.Detail, ";")[0])
	}
	return catchUpStep{}, fmt.Errorf("cannot use the archive of %s: %v; %s", target.Version, cause, detour)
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
