// Package peer is everything that asks other members. Client makes one request to one member, Others asks all of them
// and judges their answers, and Fetcher downloads an archive. Package httpapi has the routes that answer.
//
//	probe.go              whether an unhealthy member is back; what the members run
//	require.go            that all answer, read the record, have free space, or have a feature
//	check.go, rollback.go their checks before an upgrade or a rollback
//	certificate*.go       when their TLS certificates expire
//	nudge.go              making them read the record now
//	isolation.go          why this member cannot read the record
//	fetch.go              whom to download from, resuming, pauses
//	relay.go              asking through the record, in a fleet
//	silent.go             plain words for why a member does not answer
//	output.go             what a failed program wrote last on another member
//	route.go              the worst route in the canary analysis of another member
//	leader.go             who this member tells the others is the leader
//
// # Rules
//
//   - The cluster may not yet have seen a member that is back: raft can take ten seconds to try it again. So such a
//     member is probed directly, and people are shown its own answer. Gates use only what the cluster says.
//   - In a cluster of more than ten the coordinator nudges a member that gets its turn. A nudge permits nothing and may
//     be lost: the member then finds its turn at its next poll.
//   - A download is one stream. If it breaks, it goes on at the same place from another member.
//   - An earlier version may not know a question. It then checks itself once the run has begun, before any member is
//     changed.
//
// # When the record cannot be read
//
// A binary on trial asks the others why. It is itself at fault if a quorum answers, one of them has just read the
// record, and it still cannot; or if they have never let this process in. Otherwise contact is lost, which is no
// reason to roll back.
//
// A member takes itself for removed if its own list of members or that of the leader lacks it, or if a quorum turns
// away a process that has read the record before. Its trial then goes by the Ready hook alone.
package peer
