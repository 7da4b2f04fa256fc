// Package upgrade lets a running server replace its own binary with a signed release, and rolls back automatically if
// the new binary fails. It works for a standalone server and for clusters, whose members upgrade in turn with the
// leader last.
//
// Most servers should use [github.com/leaderlast/leaderlast/upgrade/httpserver] or
// [github.com/leaderlast/leaderlast/upgrade/daemon]. Both set this package up and expose its [Config].
//
// # Using this package directly
//
// The package example shows a complete server, which takes four steps:
//
//  1. Call [Probe] on the first line of main. Before an upgrade, the old binary briefly starts the new one to query its
//     version, and Probe responds.
//  2. Call [Boot] once, before the server opens anything. Other commands of the same binary must not call it.
//  3. Create an [Orchestrator] with [New] and a [Config].
//  4. Call [Orchestrator.Run], which performs this server's part in upgrades until the process exits.
//
// Package restart keeps sockets open across a restart, package httpapi serves the Orchestrator over HTTP, and package
// upgradecmd provides the operator's commands.
//
// # Terms
//
//   - A member is one server of a cluster. A standalone server is a cluster of one.
//   - An archive is the signed zip or tar file of a release. Staging distributes it without installing it.
//   - A run is one upgrade or rollback of the whole cluster, and a turn is one member's part of a run.
//   - A trial is a new binary's probation, from its first start until it is accepted or rolled back.
//   - The record is the upgrade state that all members share. The journal is a file next to the binary that holds the
//     state of one machine.
//
// # How an upgrade works
//
// [Orchestrator.Stage] verifies an archive and waits until every member has a copy. [Orchestrator.Start] checks the
// prerequisites, probes the new binary and begins the run. Each member's turn then passes through these states:
//
//	State       Set by       Meaning
//	granted     leader       the other members are healthy, and this one may begin
//	claimed     member       files next to the binary may now change
//	prepared    member       the new binary is on disk; the member calls Drain and asks to restart
//	restarting  leader       a restart is still safe; the member calls Stop, renames the binary and restarts
//	rejoining   new process  the new binary is running
//	accepted    leader       the new binary has been continuously healthy for MinHealthy
//	done        member       the result is recorded
//
// A standalone server passes through the same states, but calls Drain right before Stop.
//
// Each step is written to the record with a compare-and-swap before it takes effect, so a process may crash at any
// time. Either the next process on that machine continues from the record, or the run fails and names the member and
// the reason.
//
// # Automatic rollback
//
// If a binary on trial keeps crashing or does not become healthy in time, the member restores and starts the previous
// binary, and the run fails. The new binary does this itself, at startup or from a timer. If no supervisor restarts a
// crashed server, a watchdog process of the previous binary does it instead: see [Watch].
//
// The application cooperates in three ways:
//
//   - It checks [Started.PutBackFrom] to learn that a rollback has happened.
//   - It calls [Started.AskedToEndBy], so that a requested shutdown does not count as a crash.
//   - It calls [Started.NoWayBack] before a migration that makes its data unreadable for the previous binary.
//
// An accepted binary is observed until ten minutes after the run. A panic or a second crash then raises an alarm. Once
// the run is over, crashes cause a rollback only if [Config.Readable] vouches for the data, or during a
// [Config.BakeTime], which also rolls back a binary that stays unhealthy. See docs/guides/protection.md.
//
// # Requested rollback and commit
//
// [Orchestrator.Rollback] starts a run that returns to the last version that ran on all members. Each member keeps the
// binary of that version until another version has run on all members, or until [Orchestrator.Commit] deletes it.
//
// # Automatic updates
//
// With [Config.Feed], the server polls a signed list of releases. It announces new ones, and also downloads or installs
// them if the operator's policy allows. See [Orchestrator.Feed].
//
// # Fleets and waves
//
// With [Config.Fleet], the members are identical replicas that coordinate through a shared database and need not reach
// each other. A run skips members that have missed their heartbeats, and members that join late update automatically.
// See docs/guides/fleet.md.
//
// Members that are not needed for a quorum can upgrade concurrently, in batches called waves. See [Config.Rollout] and
// docs/reference/waves.md.
//
// # Files
//
// The library keeps a few files next to the binary, whose names depend only on the binary's path: see [Executable].
// Archives are stored in [Config.Archives]. Do not use that store for anything else, because the Orchestrator deletes
// everything in it that the record does not refer to.
//
// # Guarantees
//
//   - A start is a single write that contains all of the operator's options. If two operators start at the same time,
//     one wins, and none of the other's options apply.
//   - Stage checks only what an upload needs. It leaves skippable checks to Start, except for the archive's disk space.
//   - Every member is consulted before a rollback is recorded. The command and the status page send the version that
//     the operator confirmed, and any other target is refused.
//   - [Config.Ready] is called when a run starts, and again before a member prepares its binary and before it drains.
//   - The status reports a cancelled run as cancelled, even if it also failed.
//   - A local failure, such as an unwritable journal, never keeps a run from ending. The status shows it as the reason
//     for the wait, and the turn's time limit keeps running.
//   - If the record or the journal cannot be written, a drained member accepts clients again. If a lack of disk space
//     or file descriptors prevents a write to the record, the member retries, and its status reports OutOfResources.
//   - A binary on trial does not access the record in the first 250 ms of Run, unless it is ready earlier, so that its
//     first clients do not wait for the disk.
//
// # Source files
//
// DESIGN.md describes the architecture, and the module's root doc.go lists the packages. This package contains the
// public types, the control loop of one member, and the entry to each operator request:
//
//	probe_and_boot.go           Probe and Boot; NoWayBack is in no_way_back.go
//	config.go                   the settings; config_defaults.go validates them and applies the defaults
//	orchestrator.go             the Orchestrator, and New
//	wiring.go                   how New creates the components of the engine; see also handover_wiring.go
//	loop.go                     Run: observe, decide (loop_decide.go), and take one step
//	request_*.go                the requests, whose work is in internal/requests; History is in record.go
//	feed_options_and_wiring.go  the settings of automatic updates
//	installation.go             the name of the sender in notifications
//	catchup_and_outdated.go     keeping an outdated binary off the data of its fleet
//	fleet*.go                   the Fleet interface, and its connection to the engine
//	validate_waves.go           the settings of waves
//	answer_peers.go             responses to other members
package upgrade
