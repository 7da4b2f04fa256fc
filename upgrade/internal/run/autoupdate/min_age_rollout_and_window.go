package autoupdate

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/window"
)

// whyTooEarly returns the wait for the phased rollout of r or for its minimum age, whichever ends later. It returns nil
// if both have ended.
func (x *facts) whyTooEarly(r feed.Release) *tracking.Waiting {
	inPhaseAt := x.rolloutTime(r)

	firstSeen := x.now
	if seen, ok := x.seen[seenKey(r)]; ok {
		firstSeen = x.clock.Correct(seen)
	}
	requiredAge := minAge(x.shared.policy)
	oldEnoughAt := firstSeen.Add(requiredAge)

	if inPhaseAt.After(x.now) && inPhaseAt.After(oldEnoughAt) {
		return until(inPhaseAt, waiting(reasons.NotInPhase, installManually,
			"the rollout of %s has not reached this cluster yet", r.Version))
	}
	if oldEnoughAt.After(x.now) && requiredAge > 0 {
		return until(oldEnoughAt, waiting(reasons.TooYoung, installManually,
			"%s was first seen less than the minimum age ago", r.Version))
	}
	return nil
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
