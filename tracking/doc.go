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
//	checksum     a random value, written to mark a position in the replicated log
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
// bytes; this package alone reads and writes what is in them ([Run], [Plan], [Report],
// [History]).
//
//   - Every object of these values keeps the fields that this release does not know ([Extra]).
//   - A value in a newer [Format] is neither used nor overwritten ([ErrFormat]).
//
// A [Profile] is the record as clients of the profile API know it.
//
// # Where released binaries erase new fields
//
// A released binary may be a member, or return after a rollback. It erases unknown fields in the
// places below when it rewrites the value. Store a new field elsewhere, or make its absence the
// safe case. Other comments on what released binaries lack or erase refer to 7fdcf13 and older,
// unless they name a commit.
//
//	Value          Objects                                           Erased by
//	run            rules.rollout, back.rules.rollout, wave.failed[]  7fdcf13
//	run            notes[], notes[].note, data                       7fdcf13
//	run            the top level, at an upload                       every version
//	plan           rules.rollout                                     7fdcf13
//	history        runs[].data, runs[].note, runs[].cancel_note      7fdcf13
//	member/<id>    presence                                          7fdcf13
//	member/<id>    lacks, checked, rejoin                            22fa19c, 4e0a1bc, 7fdcf13
//	feed           download                                          7fdcf13 and later
//	journal        the whole file                                    every version
//	[File]         everything outside the values                     every version
//
// The other state files of a machine (feed, data copies) and the questions between the members of
// a fleet keep no unknown fields either.
//
// In every version, a new object starts without the unknown fields of the one that it replaces. A
// member creates lacks, rejoin and presence for each report, because they describe the running
// process. In contrast, unknown fields at the top of run and of a report can outlive the run or
// process that they describe: store the run ID or boot ID with them.
//
// The feed policy and the manifest of an archive are strict. A binary rejects them if they have an
// unknown field, because ignoring a rule could install the wrong release.
package tracking
