package upgrade_test

import (
	"context"
	"fmt"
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
	defer started.AskedToEndBy(ctx)() // an exit after SIGTERM does not count as a crash
	sockets, err := restart.New(restart.Config{AcceptWhenReady: true})
	if err != nil {
		return err
	}
	l, err := sockets.Listen(ctx, "tcp", "127.0.0.1:8080") // instead of net.Listen
	if err != nil {
		return err
	}
	mux := http.NewServeMux() // add your own routes here
	o, err := upgrades(mux, started, sockets)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: mux}
	if err := sockets.Attach(server); err != nil { // before Serve
		return err
	}
	go server.Serve(l)
	ended := make(chan error, 1)
	go func() { ended <- o.Run(ctx) }() // performs this server's part in upgrades
	sockets.Ready()                     // start accepting clients
	if err := <-ended; err != nil {
		return err // the server cannot continue, so exit with a nonzero status
	}
	last, stop := context.WithTimeout(context.Background(), 10*time.Second)
	defer stop()
	return server.Shutdown(last)
}

func upgrades(mux *http.ServeMux, started *upgrade.Started, sockets *restart.Sockets) (*upgrade.Orchestrator, error) {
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
	o, err := upgrade.New(upgrade.Config{
		Started:  started,
		Archives: archives,
		Cluster:  cluster.Single("app", "http://127.0.0.1:8080"),
		Tracking: record,
		Restart:  sockets.Exec(),
		Drain:    sockets.Drain,
		Keys:     []archive.PublicKey{key},
	})
	if err != nil {
		return nil, err
	}
	api, err := httpapi.New(httpapi.Config{Upgrader: o, Authorize: allowed, Draining: sockets.Draining})
	if err == nil {
		mux.Handle("/api/v3/", api)
	}
	return o, err
}

// allowed is the application's authorization. This one permits only reading.
func allowed(_ *http.Request, right httpapi.Right) error {
	if right == httpapi.RightStatus {
		return nil
	}
	return httpapi.ErrUnauthenticated
}

// A Refusal has a machine-readable reason and a message for people.
func ExampleRefusal() {
	var err error = &upgrade.Refusal{
		Kind: upgrade.Conflict, Reason: "AlreadyStaged",
		Message: "app 1.1.0 is staged already", Remedy: "start it, or unstage it first",
	}
	fmt.Println(err)
	// Output: AlreadyStaged: app 1.1.0 is staged already
}
