package journal

import (
	"encoding/json"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
)

// A SignedBinary records which keys signed a binary's release. A rollback requires no signature, so this is used to
// warn the operator if a kept binary was signed by a key that has since been removed.
type SignedBinary struct {
	Program archive.Digest `json:"program"`
	By      []string       `json:"by"` // ids of keys whose signatures were verified

	// Head holds the release's signatures if some are not verified yet.
	Head *archive.Head `json:"head,omitempty"`
}

// maxSigners limits the length of Journal.Signers. It exceeds the number of binaries that are ever kept.
const maxSigners = 8

// Install records the IDs of the keys, if any, that signed the release of binary. They are used to warn before a
// rollback to a binary whose key is no longer trusted.
func (j *Journal) Install(binary archive.Digest, by []string) {
	signers := slices.DeleteFunc(slices.Clone(j.Signers), func(s SignedBinary) bool { return s.Program == binary })
	if len(by) > 0 {
		signers = append(signers, SignedBinary{Program: binary, By: slices.Clone(by)})
	}
	j.Signers = lastN(signers, maxSigners)
}

// SignedBy returns the IDs of the keys that signed the release of binary, or nil if they are unknown.
func (j Journal) SignedBy(binary archive.Digest) []string { return j.signersOf(binary).By }

// signersOf returns the recorded signing keys and signatures of binary, or the zero value if there are none.
func (j Journal) signersOf(binary archive.Digest) SignedBinary {
	for _, s := range j.Signers {
		if s.Program == binary {
			return s
		}
	}
	return SignedBinary{}
}

// maxHead is the size of the largest Head that is saved, in bytes of JSON. Clients wait for writes of the journal.
const maxHead = 32 << 10

// Cosign updates the recorded signers of an installed binary whose release has further signatures. by lists the
// verified key IDs. head holds the signatures if some cannot be verified yet; it may be nil, and is dropped if it is
// too large.
func (j *Journal) Cosign(binary archive.Digest, by []string, head *archive.Head) {
	i := slices.IndexFunc(j.Signers, func(s SignedBinary) bool { return s.Program == binary })
	if i < 0 {
		return
	}

	encoded, err := json.Marshal(head)
	if err != nil || len(encoded) > maxHead {
		head = nil
	}

	j.Signers = slices.Clone(j.Signers) // copies of j share the slice
	j.Signers[i].By = by
	j.Signers[i].Head = head
}

// SignedHead returns the saved signatures of the release of binary, or nil. The caller must verify them. They may
// include one by a key that became trusted only after the installation.
func (j Journal) SignedHead(binary archive.Digest) *archive.Head { return j.signersOf(binary).Head }
