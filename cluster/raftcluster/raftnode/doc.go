// Package raftnode provides a complete raft node for servers that have no consensus layer. It includes the log store,
// the transport and the state machine, and keeps the shared upgrade state in the same log. A server that already uses
// hashicorp/raft needs package raftcluster instead.
//
//	node, err := raftnode.Open(ctx, raftnode.Config{
//		ID: "m1", Dir: "/var/lib/app/raft", Listener: l, TLS: tls,
//		Bootstrap: members, FSM: yours,
//	})
//	reply, err := node.Apply(ctx, command) // on any member
//
// The application implements a raft.FSM, and submits commands with [Node.Apply]. Each is applied once. For upgrades,
// pass the Membership, Tracking and PeerClient of the [Node] to upgrade.Config, and use [Node.Close] as its Stop hook.
// See docs/reference/cluster-setups.md, and examples/raftserver for a complete server.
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
// # Authentication
//
// A Node has one TCP port, with mutual TLS 1.3. It carries raft's own traffic, calls between members, and their HTTP
// requests for upgrades.
//
// A certificate identifies its member (see [MemberURI]). A signature from the right CA is not enough: the member must
// also be in raft's latest configuration, or in [Config.Trust]. This is checked at each handshake, call and request,
// and at each read from a raft connection, so a removed member is cut off. A leader that removes itself has a few more
// seconds to inform its followers.
package raftnode
