// Package binaries manages the binaries of this machine: the running one, the prepared one, and those kept for a
// rollback. It serializes calls to the Replacer. Package swap is the built-in Replacer, and package binfile defines the
// file names.
//
//	call_replacer.go           prepare, install, restore and discard, through the Replacer
//	place_probe_copy.go        placing the new binary next to the running one, for its probe
//	which_versions_to_keep.go  which old binaries are kept, and when they are deleted
//	select_rollback_target.go  making a kept binary the previous one
//	manual_install.go          detecting a manually installed binary
//	binaries.go                the lock on the running file; leftovers of a crash
//
// # Kept binaries
//
// A member keeps the rollback target's binary until another version has run on all members, but a swap keeps only the
// binary that it replaces. So before a run changes a machine, the running and previous binaries get versioned names
// (.NAME.kept...). After the run, the rollback target among them becomes the previous binary.
package binaries
