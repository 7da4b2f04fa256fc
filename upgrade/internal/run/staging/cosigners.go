package staging

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// recordCosigners reads the archives in the store, and adds missing signers of the installed binaries to the journal.
// Signers can be missing because the binary that installed a release recorded only the keys that it trusted.
//
// The work is done once per process, before any archive is deleted. The caller holds s.exclusive.
func (s *Stager) recordCosigners(ctx context.Context) {
	if s.cosignersRecorded {
		return
	}
	if len(s.c.Trust.Journal.Now().Signers) > 0 {
		for info, err := range s.c.Archives.List(ctx) {
			if err != nil {
				return // the caller gets the same error
			}
			head, err := s.readHead(ctx, info.Digest)
			if err != nil {
				continue // most blobs are unpacked files
			}
			if err := s.c.Trust.recordSignatures(head); err != nil {
				s.c.Log.Warn("cannot record the signatures of the installed release in the journal", "error", err)
			}
		}
	}
	s.cosignersRecorded = ctx.Err() == nil
}

// recordSignatures adds the trusted keys that signed head, an archive's signed metadata, to the journal, if head
// belongs to an installed binary. That binary then remains a trusted rollback target if one of its keys is revoked. If
// some signatures cannot be verified yet, head is saved too, for a later binary with more keys.
func (t Trust) recordSignatures(head archive.Head) error {
	binary := t.listedBinary(head)
	stored := t.Journal.Now()
	inJournal := stored.SignedBy(binary) // the signers recorded so far
	if len(inJournal) == 0 {
		return nil // the binary was not installed here
	}

	// Continue only if head claims all the recorded signers, and at least one more.
	claimed := head.Signers() // includes keys that this binary does not trust
	if !containsAll(claimed, inJournal) {
		return nil // head lacks a recorded signer, so it is not of the release that was installed
	}
	if containsAll(inJournal, claimed) {
		return nil // head names no new key
	}

	verified := t.signersOf(binary, &head)
	if containsAll(inJournal, verified) && stored.SignedHead(binary) != nil {
		return nil // no new key can be verified yet, and the journal already has a head to verify later
	}

	// Add the verified keys to the recorded ones.
	union := slices.Compact(slices.Sorted(slices.Values(slices.Concat(inJournal, verified))))
	var headToSave *archive.Head
	if !containsAll(union, claimed) { // some signers remain unverified, and a later binary may have their keys
		headToSave = &head
	}
	return t.Journal.Note(func(j *journal.Journal) { j.Cosign(binary, union, headToSave) })
}

// signersOf returns the IDs of the trusted keys that vouch for binary by signing head, an archive's metadata. It
// returns nil if head is nil, has too few valid signatures, or lists another binary for this machine. Expiry and
// downgrade protection are ignored, because the binary was already installed.
func (t Trust) signersOf(binary archive.Digest, head *archive.Head) []string {
	if head == nil {
		return nil
	}
	p := t.Configured
	p.AllowUnsigned = false
	p.Floor = 0
	p.AnyTime = true
	rel, err := p.CheckHead(*head)
	if err != nil || t.BinaryIn(rel).Digest != binary {
		return nil
	}
	return rel.SignedBy
}

func containsAll(set, ids []string) bool {
	return !slices.ContainsFunc(ids, func(id string) bool { return !slices.Contains(set, id) })
}
