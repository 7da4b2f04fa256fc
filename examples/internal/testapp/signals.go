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
	"unsafe"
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

// setUpSIGTERMAgain does what a reload may do in a running server: it discards all handlers of SIGTERM, and installs its
// own again. It logs when the kernel has the earlier handler once more, which is the library's.
func setUpSIGTERMAgain() {
	earlier := handlerOfSIGTERM()
	signal.Ignore(syscall.SIGTERM)
	exitOnSIGTERM(setting("ON_TERM"))

	for handlerOfSIGTERM() != earlier {
		time.Sleep(10 * time.Millisecond)
	}
	log.Println(version, "has its earlier handler")
}

// handlerOfSIGTERM returns the address that the kernel calls for SIGTERM.
func handlerOfSIGTERM() uintptr {
	const maskBytes = 8
	var action [16]uintptr // the kernel's struct sigaction begins with the handler
	_, _, errno := syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(syscall.SIGTERM), 0,
		uintptr(unsafe.Pointer(&action)), maskBytes, 0, 0)
	if errno != 0 {
		must(errno)
	}
	return action[0]
}

// logSIGTERM logs the first SIGTERM, and leaves the exit to the test.
func logSIGTERM() {
	onSignal(syscall.SIGTERM, sync.OnceFunc(func() { log.Println(version, "begins to shut down") }))
}
