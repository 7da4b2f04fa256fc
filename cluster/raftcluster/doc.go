// Package raftcluster is for servers that have a cluster of hashicorp/raft already. It
// tells an upgrade who is in that cluster, and keeps the record of the upgrade in its log.
// Servers without raft take package raftnode instead.
//
// [Wrap] and [Join] do all of it:
//
//	toRaft, toMembers, err := raftcluster.ListenTLS(bind, advertise, certs) // was raft.NewTCPTransport
//	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
//		Stream: toRaft, MaxPool: 3, Timeout: timeout,
//		MaxRPCsInFlight: 1, // raft's pipeline can deadlock when the leader changes
//	})
//	fsm := raftcluster.Wrap(yours)
//	r, err := raft.NewRaft(config, fsm, logs, stable, snapshots, transport)
//	node, err := raftcluster.Join(raftcluster.JoinConfig{Raft: r, FSM: fsm, Logs: logs, Members: toMembers, ...})
//
// Give Cluster, Tracking and PeerClient of the [Node] to the fields of upgrade.Config with
// the same names. examples/raftkv is a whole server, and docs/cluster.md explains it.
//
// # Questions
//
//   - Is anything written before the first upgrade? No. Log and snapshots stay the same,
//     byte for byte, and members may still run the version without this package. Once
//     something is staged, all members need this package.
//   - What if my snapshots are files, or not written as a stream? Use [WrapEntries] in place
//     of Wrap. Keep the bytes of Machine.Snapshot in a table, or wherever your snapshot has
//     a place for them.
//   - What if my members speak plain TCP? Use [ListenTCP], and let only members reach its
//     port. Whoever may speak there can write the record and download the staged archive,
//     just as whoever may speak to raft can write the log.
//   - May members ask each other on a port of its own, or over a layer of mine? Yes. [Share]
//     splits any raft.StreamLayer, and JoinConfig.Members takes any. It need not be a part
//     of raft's port.
//   - Do I need URL? Only for operators on other machines. Members find each other without
//     it.
//   - Do clients read old values right after a restart? Not if you let them in only after
//     Member.Sync, as httpserver does. Open your port before that, and accept after it:
//     while a whole cluster starts, another member may need an answer from this one.
//   - What if a release applies the log wrongly? An error from Apply counts against it, and
//     so does another checksum if your state machine is a [Checksummer]. Snapshots are
//     postponed during a trial, so that a rollback heals the state: see docs/cluster-trials.md.
//   - Do I need Applied and Call? Not with Join. They are for [New], below.
//
// # By hand
//
// You can also build the parts yourself; the example of this package shows all of it.
//
//   - A [Member] is the cluster.Membership. It uses your *raft.Raft, and does not start a
//     second one. It can be used without a Store.
//   - A [Machine] and a [Store] are the tracking.Store. Embed the Machine in your state
//     machine, beside your own state. The Store proposes commands for it.
//
// Then you have to write what Join makes by itself:
//
//   - Applied: the index of the last entry that your state machine was given and has
//     applied. Keep it in your snapshots. Do not use raft's AppliedIndex: that counts what
//     was handed over.
//   - Call: it carries a few bytes to Member.Answer of another member, and the reply back.
//     It is your transport, and only members may be able to call there. Members ask by it who
//     is healthy, and a member that does not lead needs it for each Sync, Load and Swap. A
//     cluster of one does without it. It does not replace upgrade.Config.PeerClient.
//   - URL: it is called for every member at each look, and must not wait.
//   - For a Store: a kind of log entry, and a place in your snapshots.
//
// # Rules for your server
//
// An upgrade meets rules of raft that only the host can follow:
//
//   - Set ProtocolVersion to 3, and leave it there. Below 3 raft cannot hand leadership
//     over, and the step from 2 to 3 changes the IDs of servers.
//   - Keep log, variables and snapshots on disk. Each upgrade restarts every member, and
//     with an InmemStore or a DiscardSnapshotStore the record would be lost. For
//     NoSnapshotRestoreOnStart see [Machine].
//   - If a release goes from raft 1.6 or older to 1.7 or later, set PreVoteDisabled in it,
//     and remove that in the next one. Old members answer a pre-vote as if they refused it,
//     so with one member down nobody would be elected.
//   - First teach a release to read something new, and write it only in the next release.
//     While two releases run side by side, each may get the snapshots and all entries of the
//     other. This is about the format of snapshots, kinds of entries,
//     MsgpackUseNewTimeFormat and the kind of log store. If your Apply meets something that
//     it does not know, it must neither panic nor go on without it.
//   - Set TrailingLogs higher than the number of entries that are written while one member
//     is away. Otherwise that member needs a snapshot to come back.
//   - Call BootstrapCluster only if HasExistingState says no.
//   - Open the store with a limit for its lock (BoltOptions.Timeout). Without one a program
//     hangs silently while its predecessor still runs.
//   - Nothing may remove dead servers by itself (as autopilot does) sooner than
//     upgrade.Config.MemberTimeout. If a member is removed in its turn, the run fails.
//   - Use two to three seconds as the timeout of raft's transport, not the usual ten. If a
//     member freezes after it was asked to take leadership over, raft accepts no entries for
//     that time.
//
// # How it works
//
// Leadership is handed to a voter that was chosen and asked first, never to the one that
// raft would pick. A nil from raft is not taken for success.
//
// Sync and Load use only what a leader says that has confirmed that it still leads. They
// never compare local indexes: after a start both are 0, and so equal.
//
// If a configuration is not committed yet, the members that it changes are shown as not
// healthy. Raft's observations only make a member look sooner.
//
// Reading writes nothing, with two exceptions: one Barrier in each term, and one after a
// change of configuration. These are entries of raft, which the state machine never sees.
//
// Entries have up to tracking.MaxValue bytes, which raft carries without losing its
// heartbeats. Archives never go through the log.
//
// # Old and new programs
//
// In the middle of an upgrade old and new programs exchange log entries, snapshots and
// Calls. Each of them has a version.
//
//   - If a leader is asked for something that it does not know, it says so, and puts nothing
//     into the log. The caller gets tracking.ErrFormat.
//   - If a Machine finds a command in the log that it does not know, it stops, and loses
//     nothing: see [Machine.Apply].
//   - Snapshots are JSON. Unknown fields are ignored.
//
// You can add this package to a running cluster, one member after the other. Nothing is
// written until something is staged, and that is refused while a member runs a program
// without this package. While such a member leads, Sync fails at once, and says so.
package raftcluster
