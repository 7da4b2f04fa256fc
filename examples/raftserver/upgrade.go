package main

import (
	"context"
	"net/http"
	"path/filepath"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// join opens the raft node. Its listening socket stays open when the binary is replaced.
func (s *server) join(ctx context.Context, sockets *restart.Sockets, peers http.Handler) error {
	listener, err := raftnode.Listen(ctx, sockets.File, "peers", s.listenPeers)
	if err != nil {
		return err
	}

	s.machine = newMachine(s.faults.Apply)
	bootstrap, trust := s.members.bootstrap(s.id)
	s.node, err = raftnode.Open(ctx, raftnode.Config{
		ID:        s.id,
		Dir:       filepath.Join(s.dir, "raft"),
		FSM:       s.machine,
		Listener:  listener,
		Advertise: s.members.peer(s.id),
		TLS:       s.tls,
		Bootstrap: bootstrap,
		Trust:     trust,
		URL:       s.members.apiURL,
		Peers:     peers,
		Raft:      s.members.raft(),
		Logger:    s.log,
	})
	return s.withRepairAdvice(err)
}

// newOrchestrator creates the Orchestrator. The caller must call its Run.
func (s *server) newOrchestrator(started *upgrade.Started, sockets *restart.Sockets) (*upgrade.Orchestrator, error) {
	archives, err := archive.OpenDir(filepath.Join(s.dir, "archives"))
	if err != nil {
		return nil, err
	}

	config := s.releases.With(upgrade.Config{
		Started:    started,
		Archives:   archives,
		Cluster:    s.node.Membership(),
		Tracking:   s.node.Tracking(),
		PeerClient: s.node.PeerClient(),
		StoreDir:   s.dir,
		Logger:     s.log.Named("upgrade"),

		Restart:   s.method(sockets), // sockets.Exec() by default
		Drain:     sockets.Drain,
		Stop:      s.node.Close,
		Ready:     s.ready,
		Startable: s.startable(),
		Ended:     s.ended,
		Notify:    s.monitoring.Notify(),

		// The rest comes from flags.
		Keys:           s.keys,
		AllowUnsigned:  s.allowUnsigned,
		MinHealthy:     s.minHealthy,
		MemberTimeout:  s.memberTimeout,
		RestartLease:   s.restartLease,
		StartLimit:     s.startLimit,
		StartTime:      s.startTime,
		ConfirmTimeout: s.confirmTimeout,
		Watch:          s.watch(),
	})
	return upgrade.New(withTestHolds(config))
}

// mountUpgrades mounts the upgrade API on mux for clients, and on peers for the other members.
func (s *server) mountUpgrades(mux, peers *http.ServeMux, o *upgrade.Orchestrator, sockets *restart.Sockets) error {
	config := httpapi.Config{
		Upgrader:  o,
		Authorize: s.allow,
		Principal: func(r *http.Request) string {
			user, _ := s.auth.User(r)
			return user
		},
		Draining: sockets.Draining,
		Logger:   s.log.Named("api"),
		Page:     true,
		Origins:  s.members.urls(s.id), // lets the status page fail over to other members
	}
	clientAPI, err := httpapi.New(config)
	if err != nil {
		return err
	}
	mux.Handle("/api/v3/", clientAPI)

	// The port that only members reach has the same API, with other permissions.
	config.Authorize = membersOnly
	peerAPI, err := httpapi.New(config)
	if err != nil {
		return err
	}
	peers.Handle("/", peerAPI)
	return nil
}
