// Package journal is how far this machine is with its own upgrades: the file .NAME.upgrade.json beside the program,
// which is read before any configuration, and the table of what a start does. The file also has what the kept binary
// is, the binaries that have failed here, the last twenty runs whose end was seen, and the floor and the latch.
//
// Start reading at [Journal], then [Found.Recovery], the table. [Store] is the one way to change the file. Programs of
// several versions read and write it in turn: fields are added, never renamed or removed. Earlier versions drop the
// fields that they do not know.
//
// # What a start does
//
// It depends on the phase in the journal, and on the binary at the path: the old one, the new one, or another. Where a
// row has several answers, the other fields of [Found] choose. TestRecoveryTable compares this table with the code:
//
//	phase      binary  what the start does
//	(none)     old     serve
//	(none)     new     serve
//	(none)     other   serve
//	claimed    old     serve
//	claimed    new     serve
//	claimed    other   serve
//	replacing  old     serve
//	replacing  new     put back; serve; serve, no way back; serve, on trial; stay out
//	replacing  other   serve
//	running    old     serve
//	running    new     put back; serve; serve, no way back; serve, on trial; stay out
//	running    other   serve
//	returning  old     serve, and tell
//	returning  new     put back; serve, no way back; stay out
//	returning  other   serve
//
// The answers mean:
//
//	serve               the upgrade has nothing to do at this start
//	serve, on trial     the start is counted
//	serve, and tell     the previous binary is back; it tells the application and the cluster
//	serve, no way back  the new binary has failed, but there is nothing to roll back to
//	put back            roll back to the previous binary, and start it
//	stay out            another process of the binary on trial is running
//
// "returning" is written before anything is renamed. If the process dies during a rollback, the next start goes on
// with it, or finds it done. Only this write is synced: a power cut may undo the rename, and the next start repeats
// it. So an automatic rollback costs two starts of a process and two fsyncs, which BenchmarkPutBack measures.
// After a rollback for crashes, the previous binary also counts its start durably: see [Setback].
//
// # Files are compared by digest, but rarely read
//
// To read some megabytes takes longer than the start of a server, and clients wait meanwhile. So the journal also has
// inode, size and modification time of both files: of the old one from before its digest was taken, of the new one as
// Prepare left it. A file that still matches is not read; any other is. A binary on trial also reports the digest that
// the journal has, because its clients need the processors.
//
// This trusts the directory, and the clock of its file system, no more than the program itself does: whoever can write
// there and set times to the nanosecond can also replace the program. A mistake would lose no binary. What is put in
// place is a whole file that was kept, and the file that runs is never removed.
//
// For the same reason the first start is counted in advance ([Store.Foresee]), and takes one rename. If the journal
// has changed since, the new program writes it in the usual way.
//
// # On a full disk
//
// The disk may fill up between the rename and the death of the new binary, perhaps because of that binary. A start
// that cannot be counted could be one of an endless loop. So before anything is replaced, the journal gets a spare
// file of its own size. On a full disk it is written into that file, and the two change places.
//
// This does not help on a copy-on-write file system, where overwriting takes new space, nor on one that has become
// read-only. There each start says so, serves if it can, and is not counted. The supervisor has its own limit, and
// starts count again once the disk can be written.
package journal
