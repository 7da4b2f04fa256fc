//go:build linux

package main

import (
	"context"
	"database/sql"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/daemon"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

const product, keyFile = "app", "release.pub"

// An app is the server. It uses package httpserver, or package daemon if it has the habit "daemon" or "framework".
type app struct {
	http   *httpserver.Server // nil with package daemon
	daemon *daemon.Server     // nil with package httpserver

	// These point to the settings that both packages have.
	keys     *[]string
	engine   *upgrade.Config
	restart  *restart.Config
	data     *datacopy.Config
	handOver **restart.HandOverConfig
	serving  *func() error

	// These are set by boot.
	started *upgrade.Started
	sockets *restart.Sockets

	srv   *http.Server
	serve func(context.Context) error // set by a habit, or else by listen

	warmth warmth
	value  string // set by a habit, for the test to check
	votes  atomic.Int64
	hub    sync.Mutex // the handler of /publish and the stop function both need it
}

// newApp connects the server to the library. The probe and the upgrade commands exit here.
func newApp() *app {
	a := &app{srv: &http.Server{Addr: setting("ADDR")}}
	if has("daemon") || has("framework") {
		self := daemon.New(daemon.Config{Product: product, Version: version, Keys: []string{keyFile}})
		a.daemon = self
		a.keys = &self.Keys
		a.engine = &self.Upgrade
		a.restart = &self.Restart
		a.data = &self.Data
		a.handOver = &self.HandOver
		a.serving = &self.Serving
		return a
	}

	self := newHTTPServer()
	a.http = self
	a.keys = &self.Keys
	a.engine = &self.Upgrade
	a.restart = &self.Restart
	a.data = &self.Data
	a.handOver = &self.HandOver
	a.serving = &self.Serving
	return a
}

func newHTTPServer() *httpserver.Server {
	return httpserver.New(httpserver.Config{Product: product, Version: version, Keys: []string{keyFile}})
}

// boot calls Boot. A habit may do so early.
func (a *app) boot() {
	if a.daemon != nil {
		must(a.daemon.Boot())
		a.started, a.sockets = a.daemon.Started, a.daemon.Sockets
		return
	}
	must(a.http.Boot())
	a.started, a.sockets = a.http.Started, a.http.Sockets
}

// joinFleet joins the fleet FLEET in the database DB, and catches up. The test must have added the driver to the build.
func (a *app) joinFleet() {
	db, err := sql.Open("pgx", setting("DB"))
	must(err)
	a.daemon.Fleet = sqlcluster.New(db, sqlcluster.Config{Name: setting("FLEET"), Heartbeat: 250 * time.Millisecond})
	a.engine.MinAvailable = "0"
	must(a.daemon.CatchUp(context.Background()))
	a.started.Outdated()
}

// listen decides how the server serves, unless a habit has.
func (a *app) listen() {
	if a.srv.Handler == nil {
		a.srv.Handler = a.routes()
	}

	switch {
	case a.serve != nil:
	case a.daemon != nil:
		a.listenAsDaemon()
	case setting("CERT") != "":
		a.serveTLS(setting("CERT"), setting("KEY"))
	default:
		a.serve = func(context.Context) error { return a.http.ListenAndServe(a.srv) }
	}
}

func (a *app) serveTLS(cert, key string) {
	a.serve = func(context.Context) error { return a.http.ListenAndServeTLS(a.srv, cert, key) }
}

func (a *app) serveUnix() {
	a.boot()
	listener, err := a.sockets.Listen(context.Background(), "unix", "app.sock")
	must(err)
	a.serve = func(ctx context.Context) error { return a.http.Serve(ctx, a.srv, listener) }
}

func (a *app) listenAsDaemon() {
	self := a.daemon
	if on("STOP_FUNCTION") {
		self.OnStop(a.closeDatabase)
	}
	if on("WORKER") {
		addJobWorker(self)
	}

	listener, err := self.Listen("tcp", a.srv.Addr)
	must(err)
	pause("listens")
	if self.HandOver != nil {
		go func() {
			<-a.sockets.Draining()
			log.Println(version, "has stopped accepting")
		}()
	}

	a.serve = self.Run
	if on("RAW_TCP") {
		stop := func(context.Context) error { return listener.Close() }
		self.Add(func() error { return acceptSessions(listener) }, stop)
		return
	}

	must(a.sockets.Attach(a.srv))
	if !has("framework") {
		self.Add(func() error { return a.srv.Serve(listener) }, a.srv.Shutdown)
		return
	}
	self.OnStop(a.srv.Shutdown)
	a.serve = func(context.Context) error { return self.Main(func() error { return a.runFramework(listener) }) }
}

// closeDatabase is the stop function. It blocks if a handler has deadlocked.
func (a *app) closeDatabase(context.Context) error {
	pause("stops")
	a.hub.Lock()
	defer a.hub.Unlock()
	return event("closed database")
}

func (a *app) runFramework(listener net.Listener) error {
	must(a.daemon.Start())
	if err := a.srv.Serve(listener); err != http.ErrServerClosed {
		return err
	}
	return nil
}
