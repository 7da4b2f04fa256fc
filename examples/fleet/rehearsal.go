package main

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"database/sql"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/daemon"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// rehearsalVariable holds a rehearsal as JSON, in the environment of a server that the demo or a test has started.
const rehearsalVariable = "SHOP_REHEARSAL"

// A rehearsal has the settings in which a server of the demo or of a test differs from a real one. Zero is the default.
type rehearsal struct {
	Fleet, Schema string
	ID            string
	MinAvailable  string
	Token         string              // enables the status page, with this bearer token
	Feed          string              // feed to poll at every heartbeat
	Keys          map[string][]string // key files by version, replacing release.pub

	Heartbeat, Evict, HealthDelay, MinHealthy, ConfirmTimeout time.Duration

	Unwatched bool // disables the watchdog
	NewID     bool // uses a new member ID at every start
	Traced    bool // logs its writes of the run to traceFile
	Daemon    bool // serves with package daemon
	CatchUp   bool // calls CatchUp before it serves
}

// rehearse connects the server to the demo and the tests. If there is a subcommand, it runs that and exits. If the demo
// or a test has started the server, it shortens the waits and enables fault injection. Otherwise it does nothing.
func rehearse(self *httpserver.Server, db *sql.DB) {
	if len(os.Args) > 1 {
		os.Exit(commands(self))
	}
	text := os.Getenv(rehearsalVariable)
	if text == "" {
		return
	}
	var r rehearsal
	must(json.Unmarshal([]byte(text), &r))
	self.Fleet = sqlcluster.New(db, sqlcluster.Config{Name: r.Fleet, Schema: r.Schema, Heartbeat: r.Heartbeat, Evict: r.Evict})
	if r.Traced {
		self.Fleet = tracedFleet{self.Fleet}
	}
	self.HealthDelay, self.Restart.LameDuck = r.HealthDelay, r.HealthDelay
	u := &self.Upgrade
	u.MemberID = cluster.MemberID(r.ID)
	u.MinAvailable = r.MinAvailable
	u.MinHealthy = r.MinHealthy
	u.ConfirmTimeout = r.ConfirmTimeout
	self.Feed = r.Feed
	u.FeedOptions.Interval = r.Heartbeat
	if r.Keys[version] != nil {
		self.Keys = r.Keys[version]
	}
	if r.NewID {
		u.MemberID += cluster.MemberID("-" + rand.Text()[:6])
	}
	self.API.Page = r.Token != ""
	if self.API.Page {
		self.Admin = func(req *http.Request) error {
			if subtle.ConstantTimeCompare([]byte(req.Header.Get("Authorization")), []byte("Bearer "+r.Token)) != 1 {
				return httpapi.ErrUnauthenticated
			}
			return nil
		}
	}
	if r.Unwatched {
		u.Watch = upgrade.WatchNever
	}
	u.Notify = func(_ context.Context, n upgrade.Notice) error {
		log.Printf("notice: %s: %s", n.Type, n.Text)
		return nil
	}
	http.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(version)) })
	if r.Daemon {
		must(serveAsDaemon(self.Config))
		os.Exit(0)
	}
	if r.CatchUp {
		must(self.CatchUp(context.Background()))
	}
	injectFaults(self)
}

// serveAsDaemon serves the same routes with package daemon, as an application without package httpserver would.
func serveAsDaemon(c httpserver.Config) error {
	self := daemon.New(daemon.Config{Product: c.Product, Version: c.Version, Keys: c.Keys, Upgrade: c.Upgrade})
	self.Fleet = c.Fleet
	self.HealthDelay = c.HealthDelay
	l, err := self.Listen("tcp", os.Getenv("SHOP_ADDR"))
	if err != nil {
		return err
	}
	http.Handle(c.Health, self.Health())
	srv := &http.Server{}
	self.Add(func() error { return srv.Serve(l) }, srv.Shutdown)
	return self.Run(context.Background())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
