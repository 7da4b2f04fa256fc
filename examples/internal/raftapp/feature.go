package main

import (
	"context"
	"errors"
)

// This release can apply entries of newKind from its first start, but writes them only after "upgrade commit". By then
// all members run it, and none can roll back.
//
// The permission is a reserved key in the replicated state, so it survives restarts, later upgrades and the replacement
// of a member. A new cluster has nothing to commit, and should write the key when it bootstraps.
const newKindAllowed = "features/" + newKind

// entryKind returns the kind of entry that the leader writes.
func (s *server) entryKind() string {
	if s.store.contains(newKindAllowed) {
		return newKind
	}
	return oldKind
}

// committed is the hook upgrade.Config.Committed. Every member calls it until it returns nil, so the key is written
// even if the leader changes meanwhile.
func (s *server) committed(context.Context) error {
	switch {
	case s.store.contains(newKindAllowed):
		return nil
	case s.leads():
		return s.propose(oldKind, newKindAllowed)
	}
	return errors.New("the leader has not allowed the new kind of entry yet")
}
