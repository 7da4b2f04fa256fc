package nextupgrade

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// The names of the aspects are stored in the journal, and never change.
const (
	aspectCompanions = "companions"
	aspectFeed       = "feed"
	aspectKeys       = "keys"
	aspectRestart    = "restart"
	aspectSigners    = "signers"
)

// A Config has the settings of the running binary: see upgrade.Config.
type Config struct {
	Started      *guard.Started
	Machine      precheck.Machine
	ProbeTimeout time.Duration
	BeforeStart  bool // the engine runs without the application, whose settings may be incomplete

	ArchiveKeys, FeedKeys []archive.PublicKey // FeedKeys may sign only the feed

	Feed        func() (address string, verified *feed.Signed) // address is "" if there is no usable feed
	FeedBuiltIn bool                                           // the application sets a feed
	FeedFromEnv bool                                           // the environment overrides the build
	FeedDir     string                                         // set even if there is no feed
	ReadCopy    func(dir string) []byte                        // returns the feed stored in dir, or nil
}

// A Check determines whether a new binary could itself be upgraded later. Only the control loop calls Verify; the other
// methods are safe for concurrent use.
type Check struct {
	c Config

	due      []string // the aspects that Verify has yet to judge
	before   journal.Predecessor
	feedCopy []byte // the feed as the previous binary stored it
}

// New returns a Check of whether the running binary could itself be upgraded later. Only a new binary on trial has
// anything to verify. Call it before automatic updates start, because they may replace the stored feed.
func New(c Config) *Check {
	k := &Check{c: c}
	j := c.Started.Journal.Now()
	if !c.Started.OnTrial() || j.IsRollback() || c.BeforeStart {
		// Only the trial of an upgrade is verified, and only with the application's complete settings.
		return k
	}

	// The restart method comes last, because its check waits until the binary is healthy.
	k.due = []string{aspectCompanions, aspectFeed, aspectKeys, aspectSigners, aspectRestart}

	k.before = j.Predecessor
	if k.skipped() {
		// The settings skip this check. With no aspect listed as passed, every fault is only a warning.
		k.before.Passed = nil
	}

	if k.before.FeedDir != "" {
		k.feedCopy = c.ReadCopy(k.before.FeedDir)
	}
	return k
}

// skipped reports whether the settings of the running binary skip this check.
func (k *Check) skipped() bool { return slices.Contains(k.c.Machine.Skip, precheck.NextUpgrade) }

// Result returns which preconditions (aspects) for further upgrades the running binary meets, such as a usable release
// feed and keys. The caller stores the result in the journal, and the new binary is then rolled back only for an aspect
// that is listed as passed. next is the release to be installed, and skip lists the checks that the run skips.
func (k *Check) Result(next archive.Release, skip []string) journal.Predecessor {
	address, _ := k.c.Feed()
	result := journal.Predecessor{
		Feed:        address,
		FeedBuiltIn: k.c.FeedBuiltIn,
	}

	verifiedFeed := k.currentCopy()
	if verifiedFeed != nil {
		result.FeedDir = k.c.FeedDir
		result.FeedSum = archive.DigestOf(verifiedFeed.File)
		result.Signers = k.newerSigners(verifiedFeed, next)
	}

	if address == "" {
		result.Signers = k.signersOf(next)
	}

	if slices.Contains(skip, precheck.NextUpgrade) {
		return result // with no aspect passed, the next binary only warns
	}

	if k.companionsFault(k.c.Machine.Companions) == "" {
		result.Passed = append(result.Passed, aspectCompanions)
	}
	if address != "" && !k.c.FeedFromEnv {
		result.Passed = append(result.Passed, aspectFeed)
	}
	if verifiedFeed != nil { // the running binary's keys have verified it
		result.Passed = append(result.Passed, aspectKeys)
	}
	if address == "" { // with a feed, that shows better whether a key was rotated
		result.Passed = append(result.Passed, aspectSigners)
	}
	if !slices.Contains(skip, precheck.Restarts) {
		result.Passed = append(result.Passed, aspectRestart)
	}
	return result
}

// Probed returns why the binary of rel could not be upgraded again, judging by next, the settings from its probe. It
// returns "" if the probe shows no problem. The text continues a sentence about that binary.
func (k *Check) Probed(ctx context.Context, rel archive.Release, next guard.Settings) string {
	// Invalid companions count only if those of the running binary are valid.
	companionsFault := k.companionsFault(next.Companions)
	if companionsFault != "" && k.companionsFault(k.c.Machine.Companions) == "" {
		return companionsFault
	}

	nextKeys := parseKeys(next.Keys)
	if len(nextKeys) == 0 {
		return ""
	}

	// The new binary's keys are tested against the copy of the feed that this process has verified, or else against
	// the signatures of its own archive.
	var keysFault string
	address, _ := k.c.Feed()
	if verifiedFeed := k.currentCopy(); verifiedFeed != nil {
		keysFault = k.keysFault(verifiedFeed.File, nextKeys, k.newerSigners(verifiedFeed, rel))
	} else if address == "" {
		keysFault = signersFault(nextKeys, rel.SignedBy, k.signersOf(rel))
	}
	if keysFault == "" || !k.probeShowsRealKeys(ctx) {
		return ""
	}
	return keysFault
}

// probeShowsRealKeys reports whether a probe of the running binary answers with the keys that this binary really uses.
// If not, the application may set keys after a probe has answered, so a fault in a probe's keys proves nothing.
func (k *Check) probeShowsRealKeys(ctx context.Context) bool {
	started := k.c.Started
	ownProbe, err := guard.AskAsServer(ctx, started.Start, started.Program.Path, k.c.ProbeTimeout)
	return err == nil && slices.Equal(parseKeys(ownProbe.Keys), k.keys())
}

// Verify checks that the binary on trial could be upgraded again. Each aspect is checked only once across calls.
// failure is the reason to roll the binary back, or "". All texts continue a sentence that begins with its version.
func (k *Check) Verify(ctx context.Context, healthy bool) (failure string, warnings []string) {
	for len(k.due) > 0 {
		aspect := k.due[0]
		if aspect == aspectRestart && !healthy {
			break // the Check of the restart method may depend on the application
		}

		fault, warning := k.checkAspect(ctx, aspect)
		if ctx.Err() != nil {
			break // the aspect stays due
		}
		k.due = k.due[1:]

		// A fault causes a rollback only if the previous binary has passed that aspect.
		if fault != "" && slices.Contains(k.before.Passed, aspect) {
			k.due = nil
			const format = "could not be upgraded again: it %s (if that is intended, skip the checks %s and %s)"
			return fmt.Sprintf(format, fault, precheck.NextUpgrade, precheck.FailedBefore), warnings
		}

		if fault != "" {
			warning = fault
		}
		if warning != "" {
			warnings = append(warnings, fmt.Sprintf("%s (%s)", warning, precheck.NextUpgrade))
		}
	}
	return "", warnings
}

// checkAspect checks one aspect of the running binary's ability to be upgraded, and returns at most one text. A fault
// prevents the next upgrade of this server, and the build is known to be its cause. Any other problem or notable change
// is a warning.
func (k *Check) checkAspect(ctx context.Context, aspect string) (fault, warning string) {
	address, _ := k.c.Feed()
	switch aspect {
	case aspectCompanions:
		return k.companionsFault(k.c.Machine.Companions), ""
	case aspectFeed:
		return k.checkFeed(address)
	case aspectKeys:
		return k.checkKeys(address)
	case aspectSigners:
		if fault, warning := k.checkKeys(address); fault != "" || warning != "" {
			return "", "" // that aspect has reported the keys
		}
		saved := k.c.Started.Journal.Now()
		return signersFault(k.c.ArchiveKeys, saved.SignedBy(saved.New), k.before.Signers), ""
	case aspectRestart:
		return k.c.Machine.RestartFault(ctx), ""
	}
	return "", ""
}

// companionsFault describes what is wrong with names, the files that are installed along with the binary, or returns
// "".
func (k *Check) companionsFault(names []string) string {
	if err := swap.CheckCompanions(k.c.Started.Program, names); err != nil {
		return "has invalid Companions: " + err.Error()
	}
	return ""
}
