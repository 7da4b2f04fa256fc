package journal

import (
	"encoding/json"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
)

// A SignedProgram is one with the keys that have signed its release. A rollback asks for no
// signature, so this is how an operator hears that a kept program came by a key that has
// been taken out since.
type SignedProgram struct {
	Program archive.Digest `json:"program"`
	By      []string       `json:"by"` // ids of keys whose signatures were verified

	// Head has the signatures of the release if some are not verified yet. Released binaries erase it.
	Head *archive.Head `json:"head,omitempty"`
}

// maxSigners is of how many programs the keys are remembered: more than are ever kept.
const maxSigners = 8

// Install notes that the release of program was signed by these keys, if by any.
func (j *Journal) Install(binary archive.Digest, by []string) {
	j.Signers = slices.DeleteFunc(slices.Clone(j.Signers), func(s SignedProgram) bool { return s.Program == binary })
	if len(by) > 0 {
		j.Signers = append(j.Signers, SignedProgram{Program: binary, By: slices.Clone(by)})
	}
	j.Signers = j.Signers[max(0, len(j.Signers)-maxSigners):]
}

// SignedBy are the keys that have signed the release of program; none if that is not known.
func (j Journal) SignedBy(binary archive.Digest) []string {
	for _, s := range j.Signers {
		if s.Program == binary {
			return s.By
		}
	}
	return nil
}

// maxHead is the size of the largest Head that is saved, in bytes of JSON. Clients wait for writes of the journal.
const maxHead = 32 << 10

// Cosign replaces By and Head of a program that Install has noted. head may be nil.
func (j *Journal) Cosign(binary archive.Digest, by []string, head *archive.Head) {
	if text, err := json.Marshal(head); err != nil || len(text) > maxHead {
		head = nil
	}
	if i := slices.IndexFunc(j.Signers, func(s SignedProgram) bool { return s.Program == binary }); i >= 0 {
		j.Signers = slices.Clone(j.Signers)
		j.Signers[i].By, j.Signers[i].Head = by, head
	}
}

// SignedHead returns the Head of program, which the caller must verify; nil if none is saved.
func (j Journal) SignedHead(binary archive.Digest) *archive.Head {
	if i := slices.IndexFunc(j.Signers, func(s SignedProgram) bool { return s.Program == binary }); i >= 0 {
		return j.Signers[i].Head
	}
	return nil
}
