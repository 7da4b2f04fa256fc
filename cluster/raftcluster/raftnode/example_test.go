package raftnode_test

import (
	"context"
	"log"
	"net/http"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// This is the main function of member m1 of three. Together they upgrade themselves one at
// a time, the leader last.
func Example() {
	self := httpserver.New(httpserver.Config{Product: "app", Version: "1.0.0", Keys: []string{"release.pub"}})
	if err := self.Boot(); err != nil { // before raft's data are opened
		log.Fatal(err)
	}
	certs, err := raftnode.LoadTLS("ca.pem", "member.pem", "member.key") // names the member: raftnode.MemberURI
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	l, err := raftnode.Listen(ctx, self.Sockets.File, "peers", "10.0.0.1:7000") // stays open during a restart
	if err != nil {
		log.Fatal(err)
	}
	node, err := raftnode.Open(ctx, raftnode.Config{
		ID: "m1", Dir: "raft", Listener: l, TLS: certs,
		FSM:   &counter{},   // your raft.FSM; write to it with node.Apply
		Peers: self.Peers(), // serves only the other members
		Bootstrap: []raft.Server{ // the same on all members
			{ID: "m1", Address: "10.0.0.1:7000"},
			{ID: "m2", Address: "10.0.0.2:7000"},
			{ID: "m3", Address: "10.0.0.3:7000"},
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(ctx)

	self.Upgrade.Cluster = node.Membership()
	self.Upgrade.Tracking = node.Tracking()
	self.Upgrade.PeerClient = node.PeerClient() // how members ask each other, and fetch archives
	self.Upgrade.Stop = node.Close              // before the next binary starts
	if err := self.ListenAndServe(&http.Server{Addr: ":8080"}); err != nil {
		log.Fatal(err)
	}
}
