package upgrade_test

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

var identity = upgrade.Identity{Product: "app", Version: "1.0.0"}

// This example wires a complete server manually. It serves the upgrade API below /api/v3/, next to its own routes.
// Package httpserver does all of this in one call.
func Example() {
	upgrade.Probe(identity) // the first line of main
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := serve(ctx); err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context) error {
	started, err := upgrade.Boot(identity) // only in the server, before it opens anything
	if err != nil {
		log.Print(err) // the server can still serve, but cannot upgrade itself
	}
	stopWatching := started.AskedToEndBy(ctx) // an exit after SIGTERM does not count as a crash
	defer stopWatching()

	sockets, err := restart.New(restart.Config{AcceptWhenReady: true})
	if err != nil {
		return err
	}
	listener, err := sockets.Listen(ctx, "tcp", "127.0.0.1:8080") // instead of net.Listen
	if err != nil {
		return err
	}

	// Open your data after this call, so that a rollback in the meantime keeps the sockets.
	started.LeavesBy(sockets.Exec())

	orchestrator, err := newOrchestrator(started, sockets)
	if err != nil {
		return err
	}
	api, err := httpapi.New(httpapi.Config{Upgrader: orchestrator, Authorize: allowed, Draining: sockets.Draining})
	if err != nil {
		return err
	}
	mux := http.NewServeMux() // add your own routes here
	mux.Handle("/api/v3/", api)

	server := &http.Server{Handler: mux}
	if err := sockets.Attach(server); err != nil { // after your middleware is applied, and before Serve
		return err
	}
	go server.Serve(listener)

	// Run performs this server's part in upgrades. Wait for it before main returns: a restart may be in progress.
	ended := make(chan error, 1)
	go func() { ended <- orchestrator.Run(ctx) }()
	sockets.Ready() // start accepting clients
	if err := <-ended; err != nil {
		return err // the server cannot continue, so exit with a nonzero status
	}

	last, stop := context.WithTimeout(context.Background(), 10*time.Second)
	defer stop()
	return server.Shutdown(last)
}

func newOrchestrator(started *upgrade.Started, sockets *restart.Sockets) (*upgrade.Orchestrator, error) {
	key, err := archive.ReadPublicKey("/etc/app/release.pub")
	if err != nil {
		return nil, err
	}
	archives, err := archive.OpenDir("/var/lib/app/archives")
	if err != nil {
		return nil, err
	}
	record, err := tracking.NewFile("/var/lib/app/upgrade.json")
	if err != nil {
		return nil, err
	}

	// If your server has its own graceful stop, also set Stop to sockets.AttachStop(stop), and call that at SIGTERM.
	// With a restart method that does not come from sockets, copy Traffic from sockets.Exec() for canary analysis.
	return upgrade.New(upgrade.Config{
		Started:  started,
		Archives: archives,
		Cluster:  cluster.Single("app", "http://127.0.0.1:8080"),
		Tracking: record,
		Restart:  sockets.Exec(),
		Drain:    sockets.Drain,
		Keys:     []archive.PublicKey{key},
	})
}

// allowed is the application's authorization. This one permits only reading.
func allowed(_ *http.Request, right httpapi.Right) error {
	if right == httpapi.RightStatus {
		return nil
	}
	return httpapi.ErrUnauthenticated
}
