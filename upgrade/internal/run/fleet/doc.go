// Package fleet implements one member of a fleet: identical replicas that join and leave at any time, and share only a
// backend. Package decide has the rules for runs in a fleet, and docs/reference/fleet-members.md is the manual.
//
//	join_and_leave.go              joining and leaving; start here
//	member_id_and_copied_disks.go  the member's ID
//	journal_state.go               the fleet state in the member's journal
//	min_available.go               the MinAvailable setting
//	product.go                     keeping two products out of one fleet
//	publish_readiness.go           the status in the member's report; notifying the application that it is outdated
//	may_serve_clients.go           whether the fleet lets this member serve
//	member_reports.go              this member's report for its peers, and reading theirs
//	database_unreachable.go        whether a release is to blame for an unreachable database
//	pool_exhausted.go              the alarm for an exhausted connection pool
//	nudge.go                       making other members reread the record
//	poll_during_waves.go           polling the record while a wave is near
//	questions.go                   requests to other members, and their answers
//	archives.go                    sharing and deleting archives
//	catchup_fetch_and_install.go   installing the target without a run
//	catchup_after_rollback.go      whether a target that was rolled back here is tried again
//	catchup_intermediate.go        using the feed if this member cannot use the target's archive
//	before_start.go                catching up before the application starts
//	hung_loop.go                   transferring leadership if the loop hangs, or the member is not ready or behind
//	publish_no_way_back.go         publishing NoWayBack, even before the engine runs
//
// # Communication through the record
//
// Members send no requests to each other. Each watches the record for the names of changed keys, and reads only the
// keys that concern it. The cost of a run for one member therefore does not depend on the size of the fleet.
//
//	look         written when a change concerns all members, while a run is working or members catch up
//	look/N       written when a member whose ID hashes to N gets a turn; there are at most 1,024
//	ask          operators' open requests: to run checks, or to end the bake time
//	answer/<id>  the latest answers of that member
//
// A write to a look key is called a nudge. It grants no permission, and may be lost: the member then finds the change
// at its next poll.
//
// # Archives
//
// An archive is shared only after the run references it, and the leader lists the archives before it reads the run. The
// leader therefore never deletes an archive that is being added. The member that received the upload shares it, and the
// leader does so again if it is missing. [Member.Supply] is the exception: it shares first, and checks again once the
// run references the archive.
//
// # Catching up
//
// A member that is behind the target fetches the release in the background. Only then does it take a catch-up slot, and
// only if it serves clients. It upgrades like a standalone server, with an in-memory record ([turn.Solo]). The next
// process finishes the trial, and frees the slot.
package fleet
