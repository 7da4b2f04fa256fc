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
// # Rules for your server
//
//   - Call NewTransport before you open any store.
//   - Keep the log, the stable store and snapshots on disk, because each upgrade restarts every member. NewRaft makes
//     the server refuse restarts with raft's in-memory stores.
//   - Leave ProtocolVersion at its default of 3. Lower versions cannot transfer leadership, and the step from 2 to 3
//     changes the IDs of servers.
//   - If you change a format, add support for reading it one release before you write it. While two releases run side
//     by side, each may receive the other's snapshots and entries. This applies to snapshot formats, kinds of entries,
//     MsgpackUseNewTimeFormat and the kind of log store. If your Apply meets an unknown entry, it must neither panic
//     nor skip it. docs/guides/cluster.md has a recipe for a new kind of entry.
//   - If you remove dead servers automatically (as autopilot does), wait longer than upgrade.Config.MemberTimeout. If a
//     member is removed during its turn, the run fails.
//
// # Common questions
//
//   - Is anything written before the first upgrade? No. The log and snapshots stay byte for byte the same, so members
//     without this package can still read them. Once a release is staged, all members need this package.
//   - What if my snapshots are files, or not written as a stream? Use [WrapEntries] instead of Wrap, and store the
//     result of [Machine.Snapshot] in your snapshot, for example in a table. The same goes for
//     NoSnapshotRestoreOnStart.
//   - What if my members use plain TCP? Name no TLS files, let only members reach the port, and set
//     [TransportConfig.AllowOpenPort]. Anyone who can connect can write the record and download the staged archive, as
//     well as write the raft log.
//   - Can requests between members use a separate port, or my own stream layer? Yes. [Share] splits any
//     raft.StreamLayer, and [JoinConfig.Members] accepts any, even on another port.
//   - Do I need [JoinConfig.URL]? Only for operators on other machines. Members find each other without it.
//   - Do clients read stale values right after a restart? Not if you admit them only after [Member.Sync], as httpserver
//     does. Open your port before that call and accept after it, because another member may need an answer from this
//     one while the whole cluster starts.
//   - What if a release applies the log wrongly? An error from Apply counts against it, also in a field of the result,
//     and so does a different checksum if your state machine is a [Checksummer]. Snapshots are refused until the
//     release has run on all members, so that a rollback repairs the state. See docs/reference/cluster-trials.md, and
//     the checklist in docs/guides/cluster.md.
//   - Does a restarted member need a snapshot? Only if more than TrailingLogs entries were written meanwhile.
//
// # Manual wiring
//
// Without NewTransport, you can build the parts yourself, as the package example shows. If you open a store before
// raft's port, set a lock timeout (BoltOptions.Timeout), or a second process hangs silently.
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
