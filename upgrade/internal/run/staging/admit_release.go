package staging

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Trust decides which releases this machine accepts.
type Trust struct {
	Configured archive.Policy // the application's policy, for one platform
	Journal    *journal.Store // holds the floor and the latch

	OnDisk func() []string // returns the versions of the running and previous binaries; nil outside a fleet
}

// Policy returns the configured policy, tightened by this machine's history: the minimum release counter, and no
// unsigned releases after a signed one.
func (t Trust) Policy() archive.Policy {
	stored := t.Journal.Now()
	policy := t.Configured
	policy.Floor = stored.Floor
	if stored.Signed {
		policy.AllowUnsigned = false
	}
	return policy
}

// BinaryIn returns the binary that r has for this machine; zero if it has none.
func (t Trust) BinaryIn(r archive.Release) archive.File {
	p := t.Configured
	f, _ := r.Program(p.Platforms[0], append([]string{p.Program}, p.Names...)...)
	return f
}

// NotAccepted is the prefix of the text that a member reports when it refuses a release.
const NotAccepted = "rejects the release: "

// maxRunAge is how long after the start of a run a member may still check the release's expiry against that start time.
// A limit is needed because anyone who can write the record can backdate a run.
const maxRunAge = 24 * time.Hour

// Admit returns a refusal if this machine must not install rel in the run r. It is called again when a run begins,
// because the release may have expired since its upload, or the minimum release counter may have risen.
func (t Trust) Admit(r *runstate.Run, rel archive.Verified) error {
	policy := t.Policy()

	if expiryCountsFromStart(r) {
		policy.Now = r.Started
	}

	// A fleet's rollback has its own downgrade limits, in place of the minimum release counter (Floor).
	if t.liftsFloor(r) {
		if err := t.AdmitOlder(rel.Release()); err != nil {
			return RefuseArchive(err)
		}
		policy.Floor = 0
	}

	if err := policy.Admit(rel.Release()); err != nil {
		return RefuseArchive(err)
	}
	return nil
}

// expiryCountsFromStart reports whether the expiry of the release is checked as of the start of the run r. That is so
// once turns have begun, so that the run does not stop halfway, unless the start is in the future or too long ago.
func expiryCountsFromStart(r *runstate.Run) bool {
	turnsBegun := r.Status == tracking.Working && r.LastMember != ""
	age := time.Since(r.Started)
	return turnsBegun && age > 0 && age < maxRunAge
}

// Revoked returns the keys that signed the previous binary and are no longer trusted. It returns nil if enough trusted
// signatures remain. A rollback to that binary stays possible, since it may be the only way to restore service, but the
// operator must be warned.
func (t Trust) Revoked() []string {
	target := t.Journal.Now().Target()
	if target == nil {
		return nil
	}
	return t.RevokedOf(target.Old)
}

// RevokedOf is like Revoked, for any binary that was installed here.
func (t Trust) RevokedOf(binary archive.Digest) []string {
	j := t.Journal.Now()
	signers := j.SignedBy(binary)
	revoked := slices.DeleteFunc(slices.Clone(signers), func(id string) bool {
		return slices.ContainsFunc(t.Configured.Keys, func(k archive.PublicKey) bool { return k.ID() == id })
	})
	stillTrusted := len(signers) - len(revoked)
	if stillTrusted >= max(1, t.Configured.Threshold) {
		return nil
	}
	// The saved head may have enough signatures that were not verifiable earlier.
	if len(t.signersOf(binary, j.SignedHead(binary))) > 0 {
		return nil
	}
	return revoked
}

// maxArchive returns the maximum size of an archive, in bytes.
func (t Trust) maxArchive() int64 { return cmp.Or(t.Configured.MaxSize, archive.DefaultMaxSize) }
