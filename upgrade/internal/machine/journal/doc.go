// Package journal stores one machine's upgrade state in the file .NAME.upgrade.json next to the binary, and decides
// from that state what a starting process must do. The file is read before any configuration. It also holds the
// rollback target, the binaries that have failed here, the last twenty finished runs, and the floor and the latch.
//
// Start reading at [Journal], then the decision table in [Found.Recovery]. A server changes the file only through a
// [Store]. Binaries of different versions share the file, so stored fields are added but never renamed or removed.
// [Load] converts what earlier releases have stored; see convert_stored_forms.go.
//
// # Action at startup
//
// The action depends on the journal's phase and on the installed binary: the old one, the new one, or another. Where a
// row has several actions, the other fields of [Found] decide. TestRecoveryTable compares this table with the code:
//
//	phase      binary  action
//	(none)     old     serve
//	(none)     new     serve
//	(none)     other   serve
//	claimed    old     serve
//	claimed    new     serve
//	claimed    other   serve
//	replacing  old     serve
//	replacing  new     duplicate; roll back; serve; serve, on trial; serve, stuck
//	replacing  other   serve
//	running    old     serve
//	running    new     duplicate; roll back; serve; serve, on trial; serve, stuck
//	running    other   serve
//	returning  old     serve, rolled back
//	returning  new     duplicate; roll back; serve, stuck
//	returning  other   serve
//
// The actions are:
//
//	serve               start normally
//	serve, on trial     count this start
//	serve, rolled back  the previous binary is restored; notify the application and the cluster
//	serve, stuck        the new binary has failed, but cannot be rolled back
//	roll back           restore the previous binary, and start it
//	duplicate           change nothing, because another process of the binary on trial is running
//
// The phase "returning" is written before anything is renamed. If the process dies during a rollback, the next start
// completes it or finds it complete. Only this write is synced: if a power failure undoes the rename, the next start
// repeats it. An automatic rollback therefore costs two process starts and two fsyncs, which BenchmarkAutoRollback
// measures. After a rollback for crashes, the previous binary also counts its start durably; see [Setback].
//
// # Files are compared by digest, but rarely read
//
// Hashing a binary takes longer than starting a server, and clients wait meanwhile. The journal therefore also stores
// the inode, size and modification time of both files: the old one from before its digest was computed, and the new one
// as Prepare left it. Only a file that no longer matches is read. A binary on trial also reports the digest from the
// journal, leaving the processors to its clients.
//
// This requires no extra trust in the directory or its file system's clock: anyone who can write there and set times to
// the nanosecond can also replace the binary. A mistake would lose no binary, since only complete files are restored
// and the running file is never removed.
//
// For the same reason, the count of the first start is written in advance ([Store.Precount]) and takes effect by one
// rename. If the journal has changed since, the new process writes it in the usual way.
//
// # On a full disk
//
// The disk may fill up between the rename and a crash of the new binary, perhaps because of that binary. If starts
// could not be counted, it would crash forever. So before anything is replaced, the journal gets a spare file of the
// same size. On a full disk the journal is written into the spare, and the two files are exchanged.
//
// This does not help on a copy-on-write file system, where overwriting takes new space, or on one that has become
// read-only. There each start reports the error, serves if it can, and is not counted. The supervisor has its own
// limit, and starts count again once the disk is writable.
package journal
