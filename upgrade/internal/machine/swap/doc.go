// Package swap installs a binary: the new file beside the old one, complete and durable, then one rename. It keeps the
// previous binary, and can put it in place again. It knows no run and no journal, and writes through durable.FS, so
// that tests can cut the power between any two steps. Package program lists the names of the files.
//
// # One rename
//
// There is one rename over the path of the program, never two. So there is always a whole program at that path. Before
// the rename everything is ready:
//
//   - The new file is in the same directory, under the one name that a sudoers rule can permit.
//   - Its bytes were compared with the signed digest while they were copied there, not when they were unpacked.
//   - It has the owner, mode and extended attributes of the old binary. Capabilities come last, because chown and
//     write drop them; chmod, rename and link keep them.
//   - All of it was read back, compared and synced.
//   - The old binary has a second name, so the rename does not lose it.
//
// After the rename the directory is synced, or a power cut could undo an upgrade that was reported as done. In an
// upgrade the new program usually does that, when it counts its start: see [HalfCommit].
//
// The kernel may refuse a hard link to a file of another owner (fs.protected_hardlinks), and a chown to root. Both are
// common: the program belongs to root, in a directory that the server's user may write. Then the previous binary is
// kept as a copy, and the new one belongs to the server's user. The transcript says so.
//
// Only the library's own files are ever overwritten. If somebody else replaces the program at the last moment, Commit
// refuses, and their program stays.
//
// # Going back
//
// To restore the previous binary needs no free space. If there is none for a second name, the kept file itself is
// renamed.
//
// In a rollback the kept binary is put in place by a hard link, so that it keeps its mode, owner and capabilities. The
// binary that it replaces becomes the previous one, so one can go forward again. In an upgrade that step comes before
// the rename. In a rollback it comes after: the target exists only once, and must not be lost if a Commit is
// interrupted and discarded. Until then the replaced binary is .NAME.previous.next, where the guard knows to look.
//
// # A rollback whose target fails
//
// The target is kept even if its restart or its trial fails. Otherwise one kill from outside would destroy it, and the
// floor may forbid to install that version again. The journal says that the binary came by a rollback, and so:
//
//  1. It gets the name .NAME.previous.next before anything is renamed, its companions first.
//  2. The other binary is put back, durably. It keeps its own name until then.
//  3. The target becomes the previous binary.
//
// If a process dies in between, the next start goes on: the target repeats the exchange, or the other binary makes the
// last step. The journal keeps the target only if the file there has its digest. The target is remembered as failed,
// so rollback and retry take it only if the check failed-before is skipped. If it cannot get its name, for lack of
// space for example, the other binary is put back all the same: serving comes first.
//
// # Files
//
// Start reading at [Executable], then Prepare in prepare.go and Commit in commit.go. copy.go writes the new file and
// gives it its capabilities, metadata.go its owner and mode. restore.go and previous.go go back, undo_rollback.go
// takes a rollback back, and versions.go keeps binaries under their version.
package swap
