// Package features names the optional features of the library, and says which of them a binary has.
//
//	features.go         the names
//	binary.go           Binary.Supports, which prefers the answer of a probe
//	markers.go          the frozen table of strings that identify the features of a binary without such an answer
//	library_version.go  the library's version number, and how that of a member or a file is found
//	older_libraries.go  what older versions lack, in words for operators
//
// To add a feature, declare its name and add it to [OfMembers] or [OfBinaries]. It needs no marker. Before relying on
// it, ask decide.View.Supports about a running member, and [Binary.Supports] about a file.
package features

import "slices"

// Other members must know about these features before they rely on them, for example that a member obeys a new field of
// the run as the leader. The names are stored in reports, and never change.
const (
	PauseAfter    = "pause-after"    // it obeys Rules.PauseAfter
	RollbackCheck = "rollback-check" // it answers a check with CheckOptions.Rollback
	Feed          = "feed"           // it obeys the policy of the feed, if it follows one
	Bake          = "bake"           // it obeys Rules.BakeTime
	Waves         = "waves"          // it obeys Rules.Rollout, and can have its turn beside others
	FleetRollback = "fleet-rollback" // it can roll back from an archive, and obeys FleetState.Retracted
	Retry         = "retry"          // it obeys FeedPolicy.RetryRolledBack
	FetchByWave   = "fetch-by-wave"  // it obeys Run.Fetch
	Watch         = "watch"          // it reports Standing, answers peer.Question, and obeys Turn.LeaderTrial
	Restart       = "restart"        // it obeys Run.Restart, and starts although a key file is missing
	Snapshot      = "snapshot"       // it obeys Turn.Snapshot
	Installed     = "installed"      // it obeys Restart.Installed, and can restart in a bake time
	Drain         = "drain"          // it obeys Restart.Drain and Restart.Stagger
)

// Only the binary's own machine needs to know about these features, before it starts that binary.
const (
	ArgsSum          = "args-sum"          // it recognizes the server's arguments by their hash
	DataCopies       = "data-copies"       // it checks the data after a rollback, and keeps other versions' copies
	OutputTrace      = "output-trace"      // it uses and removes the file of crashlog.Trace
	SocketAliases    = "socket-aliases"    // it finds an inherited socket under any spelling of its address
	OptionalUpgrades = "optional-upgrades" // it serves even if it cannot set up upgrades
)

// These properties decide whether a file may be probed, so no probe lists them.
const (
	Probe         = "probe"          // it answers a probe; any other file would run as if started without arguments
	BuildSettings = "build-settings" // it is a Go binary that is neither compressed nor obfuscated
)

// OfMembers returns the features that a member with this library version reports to the others. The last name
// holds the version number: see [LibraryOf].
func OfMembers() []string {
	return []string{
		PauseAfter, RollbackCheck, Feed, Bake, Waves, FleetRollback, Retry, FetchByWave, Watch, Restart, Snapshot,
		Installed, Drain, ownNumber,
	}
}

// OfBinaries returns the features that a binary with this library version lists when it is probed.
func OfBinaries() []string {
	return slices.Concat(OfMembers(), []string{ArgsSum, DataCopies, OutputTrace, SocketAliases, OptionalUpgrades})
}
