// Package swap installs a program: the new file beside the old one, complete and
// durable, then one rename, and the way back. It knows no run and no journal.
//
// Start reading at Executable, then Prepare in prepare.go and Commit in commit.go.
// copy.go writes the new file and gives it its capabilities, metadata.go its owner and
// mode. undo_rollback.go is for a rollback that has to be taken back.
//
// It imports program, host, archive and capabilities, and writes through durable.FS, so
// that tests can cut the power between any two steps.
package swap
