// Package oldproc is the engine's part in a restart by hand-over, after which the old process may run for hours.
//
//	file.go      the file in which an old process describes itself
//	handover.go  this process as the old one: it stops writing, and watches for a reason to stop
//	fence.go     its view of the record meanwhile
//	others.go    this process as the one that serves: listing, reporting and stopping old processes
//
// An old process keeps a file next to the journal, and holds a lock on it for as long as it lives. So any later
// process finds it, even after a crash of those in between. It decides by itself when to stop, by reading journal,
// record and the files of the others. It therefore depends on no successor, which may hang or predate this package.
package oldproc
