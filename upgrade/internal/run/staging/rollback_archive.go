package staging

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Supplies recognizes an upload that starts no upgrade, and only provides an archive that fleet members need to catch
// up or roll back. Such a release is too old to pass downgrade protection as an upgrade. Supplies returns the release
// that head, the archive's signed metadata, describes, or nil for an ordinary upload. Each member still applies its own
// limits (AdmitOlder) before installing it. The error is an *api.Refusal.
func (t Trust) Supplies(v *decide.View, head archive.Head) (*archive.Release, error) {
	p := t.Policy()
	floor := p.Floor
	// Require a signature, but ignore the minimum release counter (Floor). Expiry is checked below.
	p.Floor = 0
	p.AllowUnsigned = false
	p.AnyTime = true
	rel, err := p.CheckHead(head)
	if err != nil || !v.Rules().StoresOnly(rel.Manifest.Version, rel.Manifest.Counter, floor) {
		return nil, nil
	}
	p.AnyTime = false
	if err := p.Admit(rel); err != nil {
		return nil, RefuseArchive(err)
	}
	return &rel, nil
}

// VerifySupply verifies and unpacks an upload that starts no upgrade, and only provides an older archive that fleet
// members need to catch up or roll back. Nothing is installed yet, so downgrade protection (the floor) is skipped. For
// any other upload it returns nil, nil.
func (u *Upload) VerifySupply(ctx context.Context, v *decide.View) (*archive.Release, error) {
	if !v.Fleet {
		return nil, nil
	}
	head, err := u.stager.readHead(ctx, u.digest)
	if err != nil {
		return nil, nil // Verify reports the cause
	}
	supplied, err := u.stager.c.Trust.Supplies(v, head)
	if supplied == nil { // an ordinary upload, or a refusal
		return nil, err
	}

	w := u.writer()
	w.noFloor = true
	verified, err := w.verifyForRequest(ctx, u.digest)
	if err != nil {
		return nil, u.suggestUnstage(err)
	}
	rel := verified.Release()
	return &rel, nil
}

// Describe returns the record's description of rel, whose archive has the digest d.
func Describe(d archive.Digest, rel archive.Release) runstate.Archive {
	return runstate.Archive{
		Digest:   string(d),
		Sums:     string(rel.Sums),
		Size:     rel.Size,
		SignedBy: rel.SignedBy,
		Unsigned: rel.Unsigned,
		Product:  rel.Manifest.Product,
		Version:  rel.Manifest.Version,
		Counter:  rel.Manifest.Counter,
		Expires:  rel.Manifest.Expires,
	}
}
