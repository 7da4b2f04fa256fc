package turn

import (
	"context"
	"strings"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// Vouches reports whether a hook of the application would detect data that the previous binary cannot use.
func (c *Checker) Vouches() bool {
	if c.Data.named() && c.Data.files.Attached.Load() {
		return c.Data.files.Vouches()
	}
	return c.c.Readable != nil
}

// WhyNoRollback returns why this machine must not roll back to the previous binary automatically, or "" if it may.
// known is false if the Readable hook gave no usable answer.
func (c *Checker) WhyNoRollback(ctx context.Context) (why string, known bool) {
	saved := c.journal()
	var previous string // the version of the previous binary
	if target := saved.Target(); target != nil {
		previous = target.OldVersion
	}

	// Collect the possible obstacles. reversal.Decide picks the one that applies on this occasion.
	revokedKeys := c.Trust.Revoked()
	barrier := c.Started.Barrier().Check(previous, "")
	facts := saved.TargetFacts()
	facts[reversal.Disabled] = c.c.Machine.StartLimit < 0
	facts[reversal.Barrier] = barrier != nil
	facts[reversal.Revoked] = len(revokedKeys) > 0
	facts[reversal.OlderLibrary] = guard.HasOlderLibrary(&saved, previous)
	facts[reversal.Withdrawn] = c.withdrawn(previous)

	c.Data.refresh()
	unvouched := c.Data.unvouched(ctx, previous)
	facts[reversal.Unvouched] = unvouched != ""

	// If a rollback has restored the running binary, another one would return to the newer binary, under other rules.
	occasion := reversal.AfterAcceptance
	if c.restored() {
		occasion = reversal.AfterRollback
	}

	// The Readable hook may be slow, so it is asked only if nothing else forbids the rollback. After a rollback it is
	// not asked at all, because the newer binary has read this version's data before.
	var unreadable string
	if occasion == reversal.AfterAcceptance && reversal.Decide(facts, occasion).Allows() {
		var answered bool
		unreadable, answered = c.AskReadable(ctx, previous)
		facts[reversal.Unreadable] = answered && unreadable != ""
		facts[reversal.Unanswered] = !answered
	}

	answer := reversal.Decide(facts, occasion)
	switch answer.Reason {
	case reversal.Disabled:
		why = "the server's start limit turns automatic rollback off"
	case reversal.NoTarget:
		why = "no previous binary is kept"
	case reversal.Migrated:
		why = previous + " cannot read the data any more"
	case reversal.Barrier:
		why = previous + " cannot read the data: " + barrier.Error()
	case reversal.Revoked:
		why = previous + " was signed by " + strings.Join(revokedKeys, " and ") + ", which is not trusted any more"
	case reversal.Withdrawn:
		why = previous + " was withdrawn"
	case reversal.OlderLibrary:
		why = previous + " was built with a leaderlast older than " + features.OldestLibrary
	case reversal.Unvouched:
		why = "no hook confirms that " + previous + " can read " + unvouched
	default: // the hook's objection, or "" if there is none
		why = unreadable
	}
	return why, answer.Verdict != reversal.Unknown
}

// restored reports whether the running binary is on trial or observed after a rollback to it.
func (c *Checker) restored() bool {
	saved := c.journal()
	if c.Started.OnTrial() {
		return saved.IsRollback()
	}
	return saved.Bake.Restored
}

// withdrawn reports whether the feed says that version was withdrawn.
func (c *Checker) withdrawn(version string) bool {
	return c.c.Machine.Withdrawn != nil && c.c.Machine.Withdrawn(version) != ""
}
