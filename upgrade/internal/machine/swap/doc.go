// Package swap installs a binary by writing it durably next to the old one and then renaming it into place. It keeps
// the previous binary and can restore it. Companions, which are other files in the binary's directory, are replaced
// with it.
//
// The package knows nothing of runs or the journal. It writes through durable.FS, so that tests can simulate a power
// failure between any two steps. Package binfile lists the file names.
//
// # One rename
//
// A single rename replaces the binary, so its path always holds a complete file. Before that rename:
//
//   - The new file is in the same directory, under the one name that a sudoers rule can permit.
//   - Its bytes were compared with the signed digest while they were copied there, not when they were unpacked.
//   - It has the owner, mode and extended attributes of the old binary. Capabilities come last, because chown and write
//     drop them; chmod, rename and link keep them.
//   - All of it was read back, compared and synced.
//   - The old binary has a hard link, so the rename does not delete it.
//
// After the rename the directory is synced, or a power failure could undo an upgrade that was reported as done. In an
// upgrade, the new process usually does that when it counts its start; see [HalfCommit].
//
// The kernel may refuse a hard link to another user's file (fs.protected_hardlinks), and a chown to root. Both are
// common when root owns the binary in a directory that the server's user can write. The previous binary is then kept as
// a copy, the new one belongs to the server's user, and the transcript reports both.
//
// Only the library's own files are ever overwritten. If the binary is replaced externally at the last moment, Commit
// fails and leaves that file in place.
//
// # Rolling back
//
// Restoring the previous binary needs no free space. If there is none for a hard link, the previous file itself is
// renamed.
//
// A rollback installs the previous binary through a hard link, which preserves its mode, owner and capabilities. The
// replaced binary becomes the previous one, so the rollback can be reversed. An upgrade performs this rotation before
// the rename. A rollback performs it afterwards, because the only copy of its target must survive a Commit that is
// interrupted and discarded. Until then the replaced binary is .NAME.previous.next, where the guard also looks.
//
// # A rollback whose target fails
//
// The target is kept even if its restart or trial fails. Otherwise a single external kill would destroy it, and the
// floor may forbid reinstalling that version. If the journal shows that a rollback installed the failed binary:
//
//  1. The target is linked to .NAME.previous.next before anything is renamed, companions first.
//  2. The other binary is restored durably. It remains .NAME.previous until then.
//  3. The target becomes the previous binary.
//
// After a crash in between, the next start continues: the target repeats the exchange, or the other binary performs the
// last step. The journal keeps the target only if the previous binary has its digest. The target is recorded as failed,
// so rollback and retry accept it only if the failed-before check is skipped. If step 1 fails, for example on a full
// disk, the other binary is restored anyway, because serving comes first.
//
// # Files
//
// Start reading at [Executable], then prepare.go and rename_into_place.go, with verify_before_rename.go.
// copy_with_capabilities.go writes the new file and sets its capabilities, and owner_and_xattrs.go sets its owner and
// mode. discard_interrupted_install.go and remove_temporary_files.go clean up. restore.go, prepare_rollback.go and
// previous.go roll back, undo_rollback.go undoes a rollback, and versioned_files.go keeps binaries under versioned
// names.
package swap
