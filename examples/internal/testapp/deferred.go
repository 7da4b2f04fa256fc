//go:build linux

package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
)

// serveWithDeferredCalls counts votes in memory, and saves them only in a deferred call. Habits add other such calls.
func (a *app) serveWithDeferredCalls() {
	if has("exits") {
		defer os.Exit(0)
	}
	if has("exits with 3") {
		defer os.Exit(3)
	}
	if has("removes its socket") {
		defer os.Remove("app.sock")
	}

	saved, _ := os.ReadFile("votes")
	count, _ := strconv.ParseInt(string(saved), 10, 64)
	a.votes.Store(count)
	defer func() {
		must(os.WriteFile("votes", fmt.Append(nil, a.votes.Load()), 0o600))
		log.Println(version, "has saved")
	}()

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
			a.started.AskedToEnd()
		})
	}
	if has("waits for RegisterOnShutdown") {
		shutDown := make(chan struct{})
		a.srv.RegisterOnShutdown(func() { close(shutDown) })
		defer func() { <-shutDown }()
	}
	if has("waits for a file") {
		defer func() {
			log.Println("a deferred call waits")
			awaitFile("proceed")
		}()
	}
	if has("closes its server") {
		defer a.srv.Close()
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if has("serves in a goroutine") {
		result := make(chan error)
		go func() { result <- a.serve(ctx) }()
		must(<-result)
		return
	}
	must(a.serve(ctx))
}
