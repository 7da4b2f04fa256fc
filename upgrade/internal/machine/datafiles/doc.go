// Package datafiles keeps copies of the application's data, and restores them. Package datacopy is what applications
// see of it; the engine and the command put-back use it directly. docs/data.md says what operators see.
//
// All that it knows is on the disk, in these names beside the data:
//
//	NAME.copy.VERSION        the data as VERSION left them for another program
//	NAME.saved.VERSION.TIME  such a copy under a name that programs of an earlier version leave alone
//	NAME.aside.TIME          data that a copy has replaced; only a commit removes them
//	.NAME.copies.json        what became of the data, and a move that is under way
//	.NAME.copies.json.spare  space for that during a trial
//
// # Making the copy
//
//   - The names say what is kept. While a version runs, no undated copy for it exists. So a copy that a trial finds is
//     its own, and a second start does not copy what the first has damaged.
//   - The old program copies a single file of up to 64 MiB without SQLite logs, before the rename of the binary: see
//     leave.go. The new program copies anything else when it starts.
//   - Hooks get closed data. So nothing is asked when a binary is accepted, and its predecessor's copy stays even if
//     the format is the same. Only a rollback asks Format of open data. If that waits for a lock, it is asked again
//     after Stop, and the restart is called off there.
//   - A copy lacks the paths in Skip, and the targets of links that lead out of the data: see uncopied.go. With such a
//     link, equal files or an equal Format prove nothing, so Check is always called.
//   - A missing copy does not prove that the data are unchanged: the other version may not make copies.
//
// # Restoring it
//
//   - Data change places file by file, and any start first completes a move that is under way: see move.go.
//   - It works on a full disk: the program that leaves reserves the space for the note beforehand.
//   - In a rollback the program that leaves restores the data, after Stop, because the kept one may be of an earlier
//     version. That takes only renames, so it fits into the permission to restart. If the leaving program starts again
//     instead, or comes back, it undoes that. After a restart by hand-over the data are closed too late, and the kept
//     program does it at its start.
//   - A copy is restored unasked only after a trial, when it is minutes old. put-back of an accepted binary gives the
//     copy its dated name first, which also hides it from earlier versions.
//   - No run restarts a binary into itself. So if only the data are to go back, put-back does it.
//   - If the membership says that the data are replicated (cluster.Member.Replicated), the operator may restore
//     nothing. After a trial a member's own data are still restored, unless a file among them is named like a store of
//     raft (raft..., snapshots, or a segment of etcd's log).
package datafiles
