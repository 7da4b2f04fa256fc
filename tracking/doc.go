// Package tracking is the record of an upgrade: how far it has come. All members share
// it, so if one of them dies any other can go on.
//
// [File] is the [Store] for a single server:
//
//	store, err := tracking.NewFile("/var/lib/app/upgrade.json")
//
// Clusters keep the record in the consensus or database that they already have. Package
// raftcluster does that for raft. For anything else implement the three methods of
// [Store], and test them with package trackingtest.
//
// # What is in the record
//
//	run          status, what the operator wants, and the turns in flight
//	plan         fixed at the start: who takes part, under which rules
//	history      how the last runs have ended
//	feed         the policy for automatic upgrades, and who downloads a release
//	member/<id>  what that member says of itself, written by it alone
//
// Every step of a turn is a Swap of run, whoever makes it. Nothing in a member's report
// permits anything. Otherwise an operator could cancel a run and a member could begin its
// turn at the same moment, and both would succeed.
//
// The run keeps only the newest 48 lines of the transcript. So a Swap costs the same for any
// number of members.
//
// Values are emptied, never deleted. So a revision from before a clean-up can never be
// taken for a later one, and a member that was away can tell that something was removed.
//
// # Old and new programs
//
// In the middle of an upgrade old and new programs share the record. A Store carries only
// bytes; this package alone reads and writes what is in them ([Run], [Plan], [Report]).
//
//   - Fields that a release does not know are kept, at every depth (Extra).
//   - A value in a newer [Format] is neither used nor overwritten ([ErrFormat]).
//
// A [Profile] is the record as clients of the profile API know it.
package tracking
