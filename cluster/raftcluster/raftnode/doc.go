// Package raftnode is a complete member of a raft cluster, for servers that have none. It
// has store, transport and state machine, and keeps the record of upgrades in the same
// log. A server that already runs hashicorp/raft takes package raftcluster instead.
//
//	node, err := raftnode.Open(ctx, raftnode.Config{
//		ID: "m1", Dir: "/var/lib/app/raft", Listener: l, TLS: tls,
//		Bootstrap: members, FSM: yours,
//	})
//	reply, err := node.Apply(ctx, command) // on any member
//
// The host writes a raft.FSM. Its commands go through [Node.Apply], and each is applied
// once. For upgrades, give Membership, Tracking and PeerClient of the [Node] to
// upgrade.Config, and Close to its Stop. docs/cluster.md shows it, and
// examples/raftserver is a whole server.
//
// # Versions of raft
//
// The package is tested with hashicorp/raft v1.7.3 and v1.8.0, and both read the same
// files. With v1.8.0, raft-boltdb/v2 must not be v2.3.1, which imports a package that the
// go-metrics of that raft no longer has. If the build fails with "does not contain package
// github.com/hashicorp/go-metrics/compat", run:
//
//	go get github.com/hashicorp/raft-boltdb/v2@v2.3.0
//
// # Who may connect
//
// A Node has one TCP port, with TLS 1.3 and certificates on both sides. It carries raft's
// own traffic, calls between members, and HTTP between their orchestrators.
//
// A certificate names its member (see [MemberURI]). It is not enough that the same
// authority has signed it: the member must be in raft's latest configuration, or in
// Config.Trust. This is checked in each handshake, at each call and each request, and for
// everything that arrives over a connection of raft. So a member that is removed is cut
// off. A leader that removes itself is cut off a few seconds later, so that its followers
// hear of it.
package raftnode
