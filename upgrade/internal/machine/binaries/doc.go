// Package binaries owns the binaries of this machine: the running one, the prepared one, and those that are kept for a
// rollback. It calls the Replacer, one call at a time. Package swap is the built-in Replacer, and package program has
// the names of the files.
//
//	replace.go   prepare, install, restore and discard, through the Replacer
//	probe.go     the new binary beside the running one, for its probe
//	kept.go      which old binaries are kept, and when they are deleted
//	byhand.go    noticing a binary that somebody has installed by hand
//	binaries.go  the lock on the running file; leftovers of a crash
//
// # Kept binaries
//
// A member keeps the binary of the rollback target until another version has run on all members. A swap keeps only the
// binary that it replaces. So before a run changes a machine, the running binary and the previous one get
// names of their own (.NAME.kept...). After the run, the one that is the rollback target becomes the previous binary.
package binaries
