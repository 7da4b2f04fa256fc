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
	CatchUp   bool // calls CatchUp like a real server, instead of catching up while it serves
}

// rehearse connects the server to the demo and the tests. If there is a subcommand, it runs that and exits. If the demo
// or a test has started the server, it shortens the waits and enables fault injection. Otherwise it does nothing.
func rehearse(self *httpserver.Server, db *sql.DB, s *shop) {
	if len(os.Args) > 1 {
		os.Exit(commands(self))
	}
	text := os.Getenv(rehearsalVariable)
	if text == "" {
		return
	}

	var settings rehearsal
	must(json.Unmarshal([]byte(text), &settings))
	settings.configureFleet(self, db)
	settings.configureUpgrades(self)
	settings.configurePage(self)
	http.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(version)) })

	if settings.Daemon {
		must(serveAsDaemon(self.Config, s))
		os.Exit(0)
	}
	injectFaults(self)
	if !settings.CatchUp {
		must(self.ListenAndServe(&http.Server{Addr: os.Getenv("SHOP_ADDR")}))
		os.Exit(0)
	}
}

// configureFleet sets the fleet that self joins, and its ID there.
func (r *rehearsal) configureFleet(self *httpserver.Server, db *sql.DB) {
	self.Fleet = sqlcluster.New(db, sqlcluster.Config{
		Name:      r.Fleet,
		Schema:    r.Schema,
		Heartbeat: r.Heartbeat,
		Evict:     r.Evict,
	})
	if r.Traced {
		self.Fleet = tracedFleet{self.Fleet}
	}

	id := r.ID
	if r.NewID {
		id += "-" + rand.Text()[:6]
	}
	self.Upgrade.MemberID = cluster.MemberID(id)
	self.Upgrade.MinAvailable = r.MinAvailable
}

// configureUpgrades sets the waits of self and the source of its releases, and logs its notices.
func (r *rehearsal) configureUpgrades(self *httpserver.Server) {
	self.HealthDelay = r.HealthDelay
	self.Restart.LameDuck = r.HealthDelay
	self.Upgrade.MinHealthy = r.MinHealthy
	self.Upgrade.ConfirmTimeout = r.ConfirmTimeout
	if r.Unwatched {
		self.Upgrade.Watch = upgrade.WatchNever
	}

	self.Feed = r.Feed
	self.Upgrade.FeedOptions.Interval = r.Heartbeat
	if keys := r.Keys[version]; keys != nil {
		self.Keys = keys
	}

	self.Upgrade.Notify = func(_ context.Context, n upgrade.Notice) error {
		log.Printf("notice: %s: %s", n.Type, n.Text)
		return nil
	}
}

// configurePage enables the status page of self, if r has a token for it.
func (r *rehearsal) configurePage(self *httpserver.Server) {
	self.API.Page = r.Token != ""
	if !self.API.Page {
		return
	}

	want := []byte("Bearer " + r.Token)
	self.Admin = func(req *http.Request) error {
		got := []byte(req.Header.Get("Authorization"))
		if subtle.ConstantTimeCompare(got, want) != 1 {
			return httpapi.ErrUnauthenticated
		}
		return nil
	}
}

// serveAsDaemon serves the same routes with package daemon, as an application without package httpserver would.
func serveAsDaemon(c httpserver.Config, s *shop) error {
	self := daemon.New(daemon.Config{Product: c.Product, Version: c.Version, Keys: c.Keys, Upgrade: c.Upgrade})
	self.Fleet = c.Fleet
	self.HealthDelay = c.HealthDelay

	listener, err := self.Listen("tcp", os.Getenv("SHOP_ADDR"))
	if err != nil {
		return err
	}

	data := http.NewServeMux()
	data.Handle(c.Health, self.Health())
	data.HandleFunc("POST /orders", s.order)

	routes := http.NewServeMux()
	routes.Handle("/", self.RefuseOutdated(data))
	routes.Handle("GET /version", http.DefaultServeMux)
	srv := &http.Server{Handler: routes}
	self.Add(func() error { return srv.Serve(listener) }, srv.Shutdown)
	return self.Run(context.Background())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
