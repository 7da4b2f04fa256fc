// Package raftcluster adds upgrades to servers that already use hashicorp/raft. It reports the members of the cluster,
// and stores the record (the shared upgrade state) in the raft log. Servers without raft can use package raftnode
// instead.
//
// [NewTransport] and [Transport.NewRaft] do all the wiring for self, an httpserver.Server or a daemon.Server:
//
//	peers := raftcluster.TransportConfig{Server: self, CAFile: "ca.pem", CertFile: "cert.pem", KeyFile: "key.pem"}
//	transport, err := raftcluster.NewTransport(bind, advertise, peers) // was raft.NewTCPTransport
//	r, err := transport.NewRaft(config, fsm, logs, stable, snapshots)  // was raft.NewRaft
//
// With your own stream layer, or without those servers, use their parts: [Share], [Wrap] and [Join].
// examples/raftkv is a complete server, and docs/guides/cluster.md explains it.
//
// # Common questions
//
//   - Is anything written before the first upgrade? No. The log and snapshots stay byte for byte the same, so members
//     without this package can still read them. Once a release is staged, all members need this package.
//   - What if my snapshots are files, or not written as a stream? Use [WrapEntries] instead of Wrap, and store the
//     result of [Machine.Snapshot] in your snapshot, for example in a table.
//   - What if my members use plain TCP? Name no TLS files, and let only members reach the port. Anyone who can connect
//     can write the record and download the staged archive, as well as write the raft log.
//   - Can requests between members use a separate port, or my own stream layer? Yes. [Share] splits any
//     raft.StreamLayer, and [JoinConfig.Members] accepts any, even on another port.
//   - Do I need [JoinConfig.URL]? Only for operators on other machines. Members find each other without it.
//   - Do clients read stale values right after a restart? Not if you admit them only after [Member.Sync], as httpserver
//     does. Open your port before that call and accept after it, because another member may need an answer from this
//     one while the whole cluster starts.
//   - What if a release applies the log wrongly? An error from Apply counts against it, and so does a different
//     checksum if your state machine is a [Checksummer]. Snapshots are refused until the release has run on all
//     members, so that a rollback repairs the state. See docs/reference/cluster-trials.md, and the checklist in
//     docs/guides/cluster.md.
//   - Do I need Applied and Call? Not with Join. They are for [New], below.
//
// # Manual wiring
//
// You can also build the parts yourself, as the package example shows.
//
//   - A [Member] is the cluster.Membership. It uses your *raft.Raft, and does not start a second one. It can be used
//     without a Store.
//   - A [Machine] and a [Store] form the tracking.Store. Embed the Machine in your state machine, next to your own
//     state. The Store proposes commands for it.
//
// You must then supply what Join otherwise provides:
//
//   - [Config.Applied] returns the index of the last entry that your state machine has applied. Keep that index in your
//     snapshots. Do not use raft's AppliedIndex, which includes entries that are only queued.
//   - [Config.Call] delivers a request to [Member.Answer] on another member, over a transport that only members can
//     use. It carries health probes, and every Sync, Load and Swap of a follower. A cluster of one does not need it. It
//     does not replace upgrade.Config.PeerClient.
//   - [Config.URL] is called for every member whenever the members are listed, and must not block.
//   - A Store needs its own kind of log entry, and a place in your snapshots.
//
// # Rules for your server
//
// Upgrades depend on raft settings and habits that only the application controls:
//
//   - Set ProtocolVersion to 3, and never change it. Lower versions cannot transfer leadership, and the step from 2 to
//     3 changes the IDs of servers.
//   - Keep the log, the stable store and snapshots on disk. Each upgrade restarts every member, so an InmemStore or a
//     DiscardSnapshotStore would lose the record. For NoSnapshotRestoreOnStart, see [Machine].
//   - Add support for reading a new format one release before you write it. While two releases run side by side, each
//     may receive the other's snapshots and entries. This applies to snapshot formats, kinds of entries,
//     MsgpackUseNewTimeFormat and the kind of log store. If your Apply meets an unknown entry, it must neither panic
//     nor skip it. docs/guides/cluster.md has a recipe for a new kind of entry.
//   - Set TrailingLogs above the number of entries that are written while one member restarts. Otherwise that member
//     needs a snapshot to catch up.
//   - Call BootstrapCluster only if HasExistingState returns false.
//   - Open the store with a lock timeout (BoltOptions.Timeout). Without one, a new process hangs silently while its
//     predecessor is still running.
//   - Do not remove dead servers automatically (as autopilot does) sooner than upgrade.Config.MemberTimeout. If a
//     member is removed during its turn, the run fails.
//
// # Implementation
//
// Leadership is transferred to a voter that has just answered a probe, rather than to raft's own choice. A nil error
// from raft is not treated as success.
//
// Sync and Load rely only on a leader that has confirmed its leadership. They never compare the local commit and
// applied indexes, which are both 0 after a start.
//
// While a configuration is uncommitted, the members that it changes are reported as unhealthy. Raft's observations are
// only hints to check the state sooner.
//
// Reads write nothing, except for one Barrier in each term and one after a configuration change. The state machine
// never sees those entries.
//
// Entries have up to tracking.MaxValue bytes, which raft replicates without missing heartbeats. Archives never go
// through the log.
//
// # Compatibility between versions
//
// During an upgrade, old and new binaries exchange log entries, snapshots and requests. Each of these carries a format
// version.
//
//   - A leader rejects a request that it does not know, and writes nothing to the log. The caller gets
//     tracking.ErrFormat.
//   - A Machine that finds an unknown command in the log stops applying commands, and loses nothing. See
//     [Machine.Apply].
//   - Snapshots are JSON. Unknown fields are ignored.
//
// You can add this package to a running cluster, one member at a time. Nothing is written until a release is staged,
// and staging is refused while any member lacks this package. While such a member leads, Sync fails at once with an
// error that explains this.
package raftcluster
