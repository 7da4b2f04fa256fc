// Package durable writes files that are complete or absent whatever dies, and names the few file system operations
// that this rests on.
//
// An fsync is never repeated after an error, and the file is thrown away. The kernel reports a write-back error only
// once, and may have dropped the data.
//
// An fsync of the application, such as that of its raft log, waits for everything that the disk was given before it.
// So archives and binaries are synced in steps while they are written ([WriteBehind]). A step is 1 MiB, and up to
// 16 MiB on a disk that is slow to answer.
package durable
