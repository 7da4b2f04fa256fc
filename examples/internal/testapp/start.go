//go:build linux

package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"syscall"

	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// init starts a job before main, in every process that gets this far.
func init() {
	if on("INIT_JOB") && !isProbe() && !isCommand() {
		log.Println("job started in", os.Getpid())
	}
}

func isProbe() bool   { return setting("LEADERLAST_PROBE") != "" }
func isCommand() bool { return len(os.Args) > 1 && os.Args[1] == "upgrade" }

// beforeNew has the steps of a start that precede the first call of the library.
func beforeNew() {
	if on("NO_DUMPS") {
		forbidDumps()
	}
	if text, err := os.ReadFile("setting.env"); err == nil && os.Getenv("SETTING") == "" {
		os.Setenv("SETTING", string(text))
	}
	if !isProbe() {
		pause("initializes")
	}
}

// beforeBoot has the steps in which a server reads its settings.
func beforeBoot() {
	reach("starts")
	exitOnSIGTERM(setting("ON_TERM_EARLY"))
	pause("reads its settings")
	if on("KNOWS_NO_FLAG") && len(os.Args) > 1 {
		log.Fatal(version, ": unknown flag ", os.Args[1])
	}
}

// afterBoot has the steps in which a server opens its data and claims its resources, and may fail.
func (a *app) afterBoot() {
	if setting("DB") != "" {
		a.joinFleet()
	}
	if on("DROPS_SOCKETS") {
		a.started.LeavesBy(restart.Method{}) // like a server that never calls LeavesBy
	}

	if on("NO_WAY_BACK") {
		must(a.started.NoWayBack(context.Background()))
	}
	if on("MIGRATES") {
		must(os.WriteFile("state/schema", []byte(version), 0o600))
	}
	if on("NOTES") {
		a.openNotes()
	}

	if on("OWN_SIGNALS") {
		logSIGTERM()
	}
	pause("boots")
	if is("crashes") || os.Remove(stateFile("crashes once")) == nil {
		panic("this release crashes")
	}
	if on("EXITS_SILENTLY") {
		os.Exit(3)
	}

	if on("NO_DUMPS_LATER") {
		forbidDumps()
	}
	a.handleSignals()
	if on("PID_FILE") {
		claimPIDFile()
	}
	if on("SIDE_PORT") {
		side, err := net.Listen("tcp", setting("SIDE"))
		must(err)
		go http.Serve(side, nil)
	}
	if on("LARGE") {
		useMemory(150)
	}
}

func forbidDumps() { syscall.Syscall(syscall.SYS_PRCTL, syscall.PR_SET_DUMPABLE, 0, 0) }

// claimPIDFile exits if the PID file names a running process, even if that is this one.
func claimPIDFile() {
	text, _ := os.ReadFile("app.pid")
	pid, _ := strconv.Atoi(string(text))
	exe, _ := os.Readlink("/proc/" + string(text) + "/exe")
	isZombie := exe == "" && pid > 0 && syscall.Kill(pid, 0) == nil // PID 1 of a container may never reap it
	if exe != "" || isZombie && on("FEARS_ZOMBIES") {
		log.Fatalf("already running as process %s", text)
	}
	must(os.WriteFile("app.pid", []byte(strconv.Itoa(os.Getpid())), 0o644))
}

// lockFile waits for an exclusive lock on a file, which lasts until the file is closed.
func lockFile(name string) *os.File {
	lock, err := os.Create(name)
	must(err)
	must(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	return lock
}
