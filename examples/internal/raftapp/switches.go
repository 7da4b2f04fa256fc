package main

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

const oldVersion, newVersion = "1.0.0", "1.1.0"

var memberIDs = []raft.ServerID{"m1", "m2", "m3"}

// Habits and settings, which apply to every version.
const (
	onDisk        = "disk"          // the state is in a file, raft restores no snapshot at the start, and replays are applied again
	replaySkipped = "replay-skips"  // the state is in a file, and a replayed entry is skipped
	replayFails   = "replay-errors" // the state is in a file, and a replayed entry returns an error
	inStruct      = "struct"        // Apply returns its errors inside a struct
	forwards      = "forward"       // followers forward writes to the leader's internal port
	snapshots     = "snapshots"     // frequent snapshots, and one in Stop
	slowRestore   = "slow-restore"  // Restore takes slowStart
	slowReplay    = "slow-replay"   // the replay takes slowStart, unless it has only a few entries
	warmsUp       = "warm-up"       // a new leader declares a warm-up, and refuses writes meanwhile

	compacts     = "compacts"      // a starting member catches up and takes a snapshot, before it serves
	movesBack    = "moves-back"    // a new leader soon transfers leadership to the first leader
	noChecksum   = "no-checksum"   // the state machine is no raftcluster.Checksummer
	slowMachine  = "slow-machine"  // the time limits allow for an emulated processor
	supervised   = "supervised"    // a shell loop restarts the server
	unknownExits = "unknown-exits" // an unknown kind of entry causes exit status 1 instead of a panic
	unknownSkips = "unknown-skips" // an unknown kind of entry is skipped silently
	unknownFails = "unknown-fails" // an unknown kind of entry is answered with an error

	defaultTimeouts = "default-timeouts" // raft keeps its default timeouts, which are too short for a busy test machine
	packaged        = "packaged"         // a package manager installs the binary, so the server does not upgrade itself
)

// Flaws and changes, which apply only to newVersion.
const (
	failsWrites    = "fails-writes"    // the leader fails every write
	failsForwarded = "fails-forwarded" // the leader fails only forwarded writes
	rejectsAll     = "rejects-all"     // Apply fails for every entry
	rejectsSome    = "rejects-some"    // Apply takes every tenth entry for a duplicate
	earlyKind      = "early-kind"      // the leader writes the new kind of entry at once
	gatedKind      = "gated-kind"      // the leader writes the new kind of entry after the commit; see feature.go
	snapshotPanics = "snapshot-panics"
	snapshotFails  = "snapshot-fails"
	persistPanics  = "persist-panics"
	persistFails   = "persist-fails"
)

const (
	shortConfirm = 10 * time.Second // ConfirmTimeout with a slow restore or replay
	slowStart    = 12 * time.Second // longer than shortConfirm, and than the default SyncTimeout
	warmUp       = 18 * time.Second // longer than the 15 s that make a total failure
)

var switches = strings.Fields(os.Getenv("RAFTAPP_SWITCHES"))

func has(name string) bool        { return slices.Contains(switches, name) }
func releaseHas(name string) bool { return version == newVersion && has(name) }

// The lines of the file events.
const (
	started  = "started"
	elected  = "elected"
	timedOut = "timed out" // another member has begun an election, because it missed the leader
	crashed  = "crashed"
)

func note(event string) {
	f := must(os.OpenFile("events", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))
	must(f.WriteString(event + "\n"))
	check(f.Close())
}

func crash(why string) {
	note(crashed)
	if has(unknownExits) {
		os.Exit(1)
	}
	panic(why)
}
