//go:build linux

package main

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// deadlocking runs a server that obstructs its own rollback; it is not a recipe from the manual. Its handler never
// returns, and fault selects an additional problem.
func deadlocking(addr, fault string) error {
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	configure(&self.Upgrade)
	self.Restart = restart.Config{DrainBound: 2 * time.Second, Quiet: 100 * time.Millisecond, CloseAfter: restart.Never}
	must(self.Boot())

	if flaw == "crashes" {
		os.Exit(3)
	}
	if fault == "log pipe fills in the checks" {
		self.Upgrade.Startable = func(context.Context) error {
			blockStderr()
			return nil
		}
	}
	if fault == "Release fails" && version == "1.1.0" {
		fails := func(context.Context) error { return errors.New("the store is locked") }
		handOver := self.Sockets.HandOver(restart.HandOverConfig{Release: fails, Reacquire: fails, Trust: true})
		record, err := tracking.NewFile("app-upgrades/record.json")
		must(err)
		self.Upgrade.Restart = handOver
		self.Upgrade.Tracking = record
	}

	http.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		if fault == "full log pipe" {
			blockStderr()
		}
		w.(http.Flusher).Flush()
		select {}
	})
	if err := self.ListenAndServe(&http.Server{Addr: addr}); err != nil {
		return err
	}

	if fault == "outlives Run" {
		return serveAPIAfterRun(self, addr)
	}
	return nil
}

// serveAPIAfterRun keeps serving the upgrade API, although the control loop has ended.
func serveAPIAfterRun(self *httpserver.Server, addr string) error {
	api, err := httpapi.New(httpapi.Config{
		Upgrader:  self.Orchestrator(),
		Authorize: func(*http.Request, httpapi.Right) error { return nil },
	})
	must(err)
	listener, err := net.Listen("tcp", addr)
	must(err)

	log.Print("Run has returned")
	return http.Serve(listener, api)
}

// blockStderr replaces standard error by a full pipe, which the next binary inherits.
func blockStderr() {
	var pipe [2]int
	must(syscall.Pipe2(pipe[:], syscall.O_NONBLOCK))

	// The pipe does not block yet, so a write fails once it is full.
	page := make([]byte, os.Getpagesize())
	for {
		if _, err := syscall.Write(pipe[1], page); err != nil {
			break
		}
	}

	must(syscall.SetNonblock(pipe[1], false))
	must(syscall.Dup3(pipe[1], syscall.Stderr, 0))
}
