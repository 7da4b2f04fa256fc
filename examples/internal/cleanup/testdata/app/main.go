//go:build linux

// Command app counts votes in memory, and saves them only when main returns. HABITS lists what else it does.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/daemon"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

var version = "1.0.0"

var votes atomic.Int64

func has(habit string) bool { return slices.Contains(strings.Split(os.Getenv("HABITS"), ","), habit) }

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

func main() {
	srv := &http.Server{Addr: os.Getenv("ADDR"), Handler: routes()}
	var started *upgrade.Started
	var serve func(context.Context) error
	if has("daemon") || has("framework") {
		started, serve = withDaemon(srv)
	} else {
		started, serve = withHTTPServer(srv)
	}

	if exists(version + " crashes") {
		panic("at the start")
	}
	if has("exits") {
		defer os.Exit(0)
	}
	if has("exits with 3") {
		defer os.Exit(3)
	}
	if has("removes its socket") {
		defer os.Remove("app.sock")
	}

	load()
	defer save()

	if has("panics") {
		defer panic("in a deferred call")
	}
	if has("waits for workers") {
		terminated, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		var workers sync.WaitGroup
		defer workers.Wait()
		workers.Go(func() {
			<-terminated.Done()
			started.AskedToEnd()
		})
	}
	if has("waits for RegisterOnShutdown") {
		shutDown := make(chan struct{})
		srv.RegisterOnShutdown(func() { close(shutDown) })
		defer func() { <-shutDown }()
	}
	if has("waits for a file") {
		defer awaitFile("proceed")
	}
	if has("closes its server") {
		defer srv.Close()
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if has("serves in a goroutine") {
		result := make(chan error)
		go func() { result <- serve(ctx) }()
		must(<-result)
		return
	}
	must(serve(ctx))
}

func engine() upgrade.Config {
	config := upgrade.Config{MinHealthy: 100 * time.Millisecond, Readable: upgrade.AlwaysReadable}
	config.StopTimeout, _ = time.ParseDuration(os.Getenv("STOP_TIMEOUT"))
	config.ConfirmTimeout, _ = time.ParseDuration(os.Getenv("CONFIRM_TIMEOUT"))
	if exists(version + " is never ready") {
		config.Ready = func(context.Context) error { return fmt.Errorf("%s is not ready", version) }
	}
	if has("has a Stop hook") {
		config.Stop = func(context.Context) error { return nil }
	}
	return config
}

func data() datacopy.Config {
	if !has("copies its data") {
		return datacopy.Config{}
	}
	return datacopy.Config{Path: "votes", Check: func(string) error { return nil }}
}

func withHTTPServer(srv *http.Server) (*upgrade.Started, func(context.Context) error) {
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	self.Upgrade = engine()
	self.Data = data()
	if has("hands over") {
		self.HandOver = &restart.HandOverConfig{}
	}
	must(self.Boot())

	if !has("removes its socket") {
		return self.Started, func(context.Context) error { return self.ListenAndServe(srv) }
	}
	listener, err := self.Sockets.Listen(context.Background(), "unix", "app.sock")
	must(err)
	return self.Started, func(ctx context.Context) error { return self.Serve(ctx, srv, listener) }
}

func withDaemon(srv *http.Server) (*upgrade.Started, func(context.Context) error) {
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	self.Upgrade = engine()
	self.Data = data()
	listener, err := self.Listen("tcp", srv.Addr)
	must(err)
	must(self.Sockets.Attach(srv))

	if has("daemon") {
		self.Add(func() error { return srv.Serve(listener) }, srv.Shutdown)
		return self.Started, self.Run
	}
	self.OnStop(srv.Shutdown)
	return self.Started, func(context.Context) error {
		return self.Main(func() error { return framework(self, srv, listener) })
	}
}

func framework(self *daemon.Server, srv *http.Server, listener net.Listener) error {
	must(self.Start())
	if err := srv.Serve(listener); err != http.ErrServerClosed {
		return err
	}
	return nil
}

func routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/vote/ping", func(http.ResponseWriter, *http.Request) { votes.Add(1) })
	mux.HandleFunc("/ping", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, version, " ", votes.Load()) })
	return mux
}

func load() {
	saved, _ := os.ReadFile("votes")
	count, _ := strconv.ParseInt(string(saved), 10, 64)
	votes.Store(count)
}

func save() {
	must(os.WriteFile("votes", fmt.Append(nil, votes.Load()), 0o600))
	log.Println(version, "has saved")
}

func awaitFile(name string) {
	log.Println("a deferred call waits")
	for !exists(name) {
		time.Sleep(10 * time.Millisecond)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(version, ": ", err)
	}
}
