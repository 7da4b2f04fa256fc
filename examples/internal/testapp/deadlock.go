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

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// deadlock is a handler that never returns. With the habits in this file, the server also obstructs its own rollback.
func deadlock(w http.ResponseWriter, _ *http.Request) {
	if has("fills its log pipe") {
		blockStderr()
	}
	http.NewResponseController(w).Flush()
	select {}
}

func (a *app) fillLogPipeInChecks() {
	a.engine.Startable = func(context.Context) error {
		blockStderr()
		return nil
	}
}

// failToRelease makes version 1.1.0 restart by a hand-over whose hooks fail.
func (a *app) failToRelease() {
	if version != "1.1.0" {
		return
	}
	a.boot()
	record, err := tracking.NewFile("app-upgrades/record.json")
	must(err)
	a.engine.Tracking = record

	fails := func(context.Context) error { return errors.New("the store is locked") }
	a.engine.Restart = a.sockets.HandOver(restart.HandOverConfig{Release: fails, Reacquire: fails, Trust: true})
}

// outliveRun keeps serving the upgrade API, although the control loop has ended.
func (a *app) outliveRun() {
	a.serve = func(context.Context) error {
		must(a.http.ListenAndServe(a.srv))

		api, err := httpapi.New(httpapi.Config{
			Upgrader:  a.http.Orchestrator(),
			Authorize: func(*http.Request, httpapi.Right) error { return nil },
		})
		must(err)
		listener, err := net.Listen("tcp", a.srv.Addr)
		must(err)

		log.Print("Run has returned")
		return http.Serve(listener, api)
	}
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
