// Package fleet is one member's part in a fleet of servers that come and go, and share only a backend. Package decide
// has the rules of a run there, and docs/fleet.md those for users.
//
//	member.go     joining and leaving; start here
//	identity.go   the ID of the member, what its journal remembers, and how many must serve
//	product.go    keeping two products out of one fleet
//	presence.go   what it keeps up to date in its report; telling the application that it is outdated
//	pool.go       the alarm for an exhausted connection pool
//	nudge.go      making others read the record
//	questions.go  asking others, and answering them
//	archives.go   sharing archives, and removing them
//	catchup.go    installing the target without a run; detour.go, if its archive is of no use here
//	before_*.go   catching up before the application starts
//	hang.go       giving up the lead while the loop hangs, or the member is unfit
//	noway.go      NoWayBack, before there is an engine
//
// # In place of requests
//
// Every member waits on the record at all times, which tells it the names of the keys that change. It reads only those
// that concern it. So a run costs a member the same in a fleet of any size.
//
//	look         is written when the run changes for everybody, while it works or members catch up
//	look/N       is written when a member whose ID hashes to N gets a turn; there are at most 1,024
//	ask          the open questions of operators: a check, or the end of the bake time
//	answer/<id>  the last answers of that member
//
// A nudge permits nothing, and may be lost: the member then finds the change at its next poll.
//
// # Archives
//
// An archive is shared only after the run names it, and the leader lists the archives before it reads the run. So it
// removes none that is on its way. The member that took the upload shares it, and the leader does so again if it is missing.
// [Member.Supply] is the exception: it shares first, and checks again once the run names the archive.
//
// # Catching up
//
// A late member gets the release in the background, and takes a slot only then, if it serves. It then does what a
// standalone server does, on a record in memory ([turn.Solo]). The next process finishes the trial, and frees the slot.
package fleet
