// Package datafiles keeps copies of the application's data, and restores them. Applications use it through package
// datacopy; the engine and the put-back command use it directly. docs/reference/data.md describes it for operators.
//
// All state is on disk, in these files next to the data:
//
//	NAME.copy.VERSION        the data as VERSION left it before another binary started
//	NAME.saved.VERSION.TIME  such a copy under a dated name, which is kept for the operator
//	NAME.aside.TIME          data that a copy has replaced; only a commit removes it
//	.NAME.copies.json        the note: the outcome of the last rollback, and any move in progress
//	.NAME.copies.json.spare  space reserved for the note during a trial
//
// # Detected databases
//
// A [Finder] finds the SQLite and bbolt files that the server writes to, by their headers. It reads through the
// application's own descriptors, because closing another one would drop SQLite's locks. Each file for which no hook
// vouches gets a Set of its own ([Detected]), which the journal lists, and which is prepared on the first line of main.
// A [Group] holds all Sets of a server.
//
// # Making the copy
//
//   - File names are the only index. While a version runs, no undated copy for it exists. A copy that a trial finds
//     therefore belongs to that trial, and a second start does not copy data that the first has damaged.
//   - The old process copies a single file of up to 64 MiB without SQLite logs, before the binary is renamed; see
//     copy_at_stop.go. The new process copies anything else at startup.
//   - Hooks are called on closed data. None is called when a binary is accepted, so its predecessor's copy stays even
//     if the format is the same. Only a rollback calls Format on open data. If that call blocks on a lock, it is
//     repeated after Stop, and can still cancel the restart.
//   - A copy lacks the paths in Skip, and the targets of links that point outside the data; see outward_links.go. With
//     such a link, equal files or an equal Format prove nothing, so Check is always called.
//   - A missing copy does not prove that the data is unchanged, since the other version may not make copies.
//
// # Restoring the copy
//
//   - Data is moved file by file, and every start first completes an interrupted move; see move.go.
//   - Restoring works on a full disk, because the old process reserves space for the note beforehand.
//   - In a rollback the outgoing process restores the data, after Stop, because the target may lack the setting for
//     it. That takes only renames, so it fits into the time allowed for the restart. If the outgoing binary starts
//     again instead, or is reinstalled, it undoes the restore. In a hand-over the data is closed too late, so the
//     target restores it at startup.
//   - A copy is restored automatically only after a trial, when it is minutes old, and only if the data has changed and
//     no hook vouches for it. put-back of an accepted binary first gives the copy a dated name.
//   - No run restarts a binary into itself, so restoring only the data is left to put-back.
//   - If the data is replicated (cluster.Member.Replicated), the operator cannot restore it. After a trial, a member's
//     local data is still restored, unless one of its files is named like a raft store (raft..., snapshots, or a
//     segment of etcd's log).
package datafiles
