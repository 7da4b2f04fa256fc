package nextupgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// LostFeed is the warning for a build that has lost its feed, on a server whose environment hides that.
// Rehearsals of all library versions look for this text, so it must not change.
const LostFeed = "sets no Feed, unlike its predecessor: servers that rely on that setting would get no more releases"

// currentCopy returns the copy of the feed that this process has verified, against which a new binary's keys are
// tested. It returns nil if there is none, or if it predates the running release.
func (k *Check) currentCopy() *feed.Signed {
	_, verified := k.c.Feed()
	if verified == nil {
		return nil
	}

	for _, release := range verified.Releases {
		order, known := version.Compare(release.Version, k.c.Started.Identity.Version)
		isOlder := known && order < 0
		if !isOlder {
			return verified
		}
	}

	// An outdated copy may lack the signature that a key rotation has added since.
	return nil
}

// newerSigners returns the trusted keys that have signed the release next, to allow for a key rotation. A new binary
// that trusts one of them is accepted even if it cannot verify the stored release feed, because the maintainer can sign
// the next feed with that key.
func (k *Check) newerSigners(verified *feed.Signed, next archive.Release) []string {
	if _, err := feed.Open(verified.File, "", k.c.ArchiveKeys); err != nil {
		return nil // the stored feed was not signed by a release key
	}
	if verified.Find(next.Manifest.Version) != nil {
		return nil // the stored feed already lists next, so no rotation lies between them
	}
	return k.signersOf(next)
}

// signersOf returns the trusted keys that have signed the release next.
func (k *Check) signersOf(next archive.Release) (keys []string) {
	for _, key := range k.c.ArchiveKeys {
		if slices.Contains(next.SignedBy, key.ID()) {
			keys = append(keys, key.String())
		}
	}
	return keys
}

// checkFeed compares address, the feed of the running binary, with that of its predecessor. A fault may cause a
// rollback, whereas a warning is only reported. At most one of them is set.
func (k *Check) checkFeed(address string) (fault, warning string) {
	previous := k.before.Feed
	if address == "" && previous != "" {
		why := "has no usable feed, and its predecessor followed " + previous
		if k.c.FeedFromEnv {
			return "", why // the environment is the cause, not the build
		}
		return why, ""
	}

	lostBuiltInFeed := k.before.FeedBuiltIn && !k.c.FeedBuiltIn
	if lostBuiltInFeed && !k.skipped() { // the settings can skip the check, which silences this warning
		// The loss is no fault here, because this server does not rely on the built-in feed. Other servers may.
		return "", LostFeed
	}

	if previous != "" && address != previous {
		return "", fmt.Sprintf("follows the feed %s instead of %s", address, previous)
	}
	return "", ""
}

// checkKeys checks that the keys of the running binary verify the stored copy of the feed. address is its feed, or "".
// The results are those of checkAspect.
func (k *Check) checkKeys(address string) (fault, warning string) {
	if address == "" || k.feedCopy == nil {
		return "", ""
	}

	why := k.keysFault(k.feedCopy, k.keys(), k.before.Signers)
	if why == "" {
		return "", ""
	}
	if archive.DigestOf(k.feedCopy) != k.before.FeedSum {
		return "", why // this is not the copy that the predecessor verified
	}
	return why, ""
}

// keys returns all keys with which the running binary verifies the feed.
func (k *Check) keys() []archive.PublicKey { return slices.Concat(k.c.ArchiveKeys, k.c.FeedKeys) }

// keysFault describes why a binary that trusts keys could get no further updates from the signed release feed in file.
// It returns "" if keys verify that feed, or include one of newerSigners, the keys that can sign the next feed.
func (k *Check) keysFault(file []byte, keys []archive.PublicKey, newerSigners []string) string {
	if _, err := feed.Open(file, k.c.Started.Identity.Product, keys); err == nil {
		return ""
	}

	canSignNextFeed := func(key archive.PublicKey) bool { return slices.Contains(newerSigners, key.String()) }
	if slices.ContainsFunc(keys, canSignNextFeed) {
		return ""
	}

	var ids []string
	for _, key := range keys {
		ids = append(ids, key.ID())
	}
	const format = "cannot verify the feed that its predecessor verified: a key is missing or mistyped (it has [%s])"
	return fmt.Sprintf(format, strings.Join(ids, " "))
}

// signersFault describes the fault of a binary that trusts keys, if none of them is among signers, the IDs of the keys
// that have verified its own release. Otherwise it returns "". exact lists those keys in full, if they are known,
// because a mistyped key may have the right ID.
func signersFault(keys []archive.PublicKey, signers, exact []string) string {
	if len(signers) == 0 {
		return ""
	}

	hasSigned := func(key archive.PublicKey) bool {
		if len(exact) > 0 {
			return slices.Contains(exact, key.String())
		}
		return slices.Contains(signers, key.ID())
	}
	if slices.ContainsFunc(keys, hasSigned) {
		return ""
	}
	return fmt.Sprintf("does not trust the key that verified its own archive, %s; the next release needs another",
		strings.Join(signers, " or "))
}

// parseKeys parses public keys. It returns nil if any is invalid.
func parseKeys(texts []string) (keys []archive.PublicKey) {
	for _, text := range texts {
		key, err := archive.ParsePublicKey(text)
		if err != nil {
			return nil
		}
		keys = append(keys, key)
	}
	return keys
}
