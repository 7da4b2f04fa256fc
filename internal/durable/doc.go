// Package durable writes files atomically, so that a crash or power loss never leaves a partial file. It also defines
// the file system operations that this requires, as the interface [FS].
//
// A failed fsync is never retried, and the file is discarded. The kernel reports a write-back error only once, and may
// have dropped the data.
//
// An fsync by the application, for example of its raft log, waits for all earlier writes to the disk. Archives and
// binaries are therefore synced in steps while they are written ([WriteBehind]). A step is 1 MiB, and up to 16 MiB on a
// disk with high latency.
package durable
