//go:build linux

package main

import (
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// handleSignals installs the application's own handlers, which race with the library's.
//
//	ON_HUP   a number is the status to exit with; anything else logs a reload
//	ON_TERM  a number is the status to exit with; "asks" calls AskedToEnd, which alone tells its exit from a crash
func (a *app) handleSignals() {
	if action := setting("ON_HUP"); action != "" {
		onSignal(syscall.SIGHUP, func() { hangUp(action) })
	}

	if on("IGNORES_TERM_FIRST") {
		signal.Ignore(syscall.SIGTERM)
	}
	exitOnSIGTERM(setting("ON_TERM"))
	if setting("ON_TERM") == "asks" {
		onSignal(syscall.SIGTERM, func() {
			a.started.AskedToEnd()
			os.Exit(1)
		})
	}

	if on("BLOCKS") {
		onSignal(syscall.SIGUSR1, blockThreads)
	}
}

// onSignal calls handle whenever sig arrives.
func onSignal(sig syscall.Signal, handle func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, sig)
	go func() {
		for range signals {
			handle()
		}
	}()
}

func hangUp(action string) {
	if status, err := strconv.Atoi(action); err == nil {
		time.Sleep(200 * time.Millisecond)
		os.Exit(status)
	}
	log.Println(version, "reloads")
}

// exitOnSIGTERM makes the process exit with status as soon as SIGTERM arrives, without notifying the library. It does
// nothing unless status is a number.
func exitOnSIGTERM(status string) {
	if code, err := strconv.Atoi(status); err == nil {
		onSignal(syscall.SIGTERM, func() { os.Exit(code) })
	}
}

// logSIGTERM logs the first SIGTERM, and leaves the exit to the test.
func logSIGTERM() {
	onSignal(syscall.SIGTERM, sync.OnceFunc(func() { log.Println(version, "begins to shut down") }))
}
