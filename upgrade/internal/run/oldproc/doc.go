// Package oldproc manages the old processes of hand-overs, which may keep running for hours to finish their work.
//
//	this_process_retires.go  this process as the old one: it stops writing
//	when_to_exit.go          it watches for a reason to exit
//	fence.go                 its read-only view of the record
//	list_and_stop.go         this process as the new one: listing, reporting and stopping old processes
//
// An old process keeps a status file (package oldfile), and holds a lock on it until it exits. Any later process can
// therefore find it, even if those in between have crashed. An old process decides on its own when to exit, by reading
// the journal, the record and the other status files. It does not depend on its successor, which may hang or predate
// this package.
package oldproc
