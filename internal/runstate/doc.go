// Package runstate defines the values of the record, which all members share through a [tracking.Store]. Package
// tracking has those of their parts that applications see.
//
// # Keys
//
// A run is one upgrade or rollback of the whole cluster, and a turn is one member's part of it. The current leader
// coordinates the run.
//
//	run          the status, the operator's desired state, and the active turns
//	plan         the participating members and the rules, fixed at the start
//	history      the results of the last runs
//	feed         the policy for automatic updates, and the downloading member
//	checksum     a random value, written to mark a position in the replicated log
//	member/<id>  a member's report on itself, written only by that member
//
// Every step of a turn is a compare-and-swap of run, whichever member takes it. A member's report never grants a
// permission. Otherwise an operator's cancellation and the start of a member's turn could race, and both succeed.
//
// The run keeps only the newest 48 lines of its transcript (event log), so a write costs the same for any number of
// members.
//
// Values are emptied, never deleted. A revision from before a clean-up can therefore never be mistaken for a later one,
// and a member that was unreachable can detect the removal.
//
// # Compatibility between versions
//
// During an upgrade, old and new binaries share the record. A store holds only bytes; this package encodes and decodes
// them ([Run], [Plan], [Report], [History]).
//
//   - Every object in these values preserves the fields that this library version does not know ([tracking.Extra]).
//   - A value in a newer [Format] is neither used nor overwritten ([tracking.ErrFormat]).
//
// A [Profile] presents the record in the format of Digital Rebar Provision's profile API.
//
// # Where binaries erase new fields
//
// A released binary may be a member, or return after a rollback. It erases unknown fields in the places below when it
// rewrites the value. Store a new field elsewhere, or make its absence the safe case.
//
//	run      the top level, at an upload
//	feed     download
//	journal  the whole file
//	store    in a tracking.File, everything outside the values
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
package runstate
