// Package peer sends requests to other members. [Client] makes one request to one member, [Others] queries all members
// and evaluates their answers, and [Fetcher] downloads an archive. Package httpapi serves these requests.
//
//	ask_unhealthy.go                     whether an unhealthy member has recovered
//	ask_versions.go                      which versions the members run, and which are not ready
//	require_answers.go                   requiring that all respond, read the record, have free space, or have a feature
//	ask_checks.go, ask_can_roll_back.go  their checks before an upgrade or a rollback
//	certificate*.go                      when their TLS certificates expire
//	nudge.go                             making them reread the record
//	isolation.go                         why this member cannot read the record
//	fetch_archive.go                     downloading an archive, and resuming
//	choose_archive_source.go             which member to ask for it; backoff
//	archive_stream.go                    one request for an archive, and detecting that it has stalled
//	ask_feed.go                          requests for automatic updates
//	ask_end_bake_time.go                 ending the bake time
//	ask_progress.go                      requests about replicas and leadership
//	relay.go                             sending requests through the record, in a fleet
//	unreachable.go                       explaining why a member is unreachable
//	ask_output.go                        the last output of a binary that failed on another member
//	ask_failing_route.go                 the worst route in another member's canary analysis
//	cached_leader.go                     the leader that this member reports to others
//
// # Rules
//
//   - The cluster may not have noticed that a member has recovered, since raft can take ten seconds to retry it. Such a
//     member is therefore queried directly, and operators are shown its answer. Gates use only the cluster's view.
//   - In a cluster of more than ten members, the coordinator nudges a member that gets its turn: it asks that member to
//     reread the record. A nudge grants no permission and may be lost; the member then finds its turn at its next poll.
//   - A download is one stream. If it breaks, it resumes at the same offset from another member.
//
// # When the record cannot be read
//
// A binary on trial asks the other members why. The binary is at fault if a quorum responds and one of them has just
// read the record, or if they have never admitted this process. Otherwise contact is lost, which is no reason to roll
// back.
//
// A member considers itself removed if it is missing from its own or the leader's list of members, or if a quorum
// rejects a process that has read the record before. Its trial then depends only on the Ready hook.
package peer
