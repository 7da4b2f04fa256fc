//go:build linux

// Command app is a server whose faults the tests choose, by its environment and by requests.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	_ "github.com/leaderlast/leaderlast/examples/internal/recovery/testdata/app/early"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/daemon"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

var version string

// has reports whether the environment variable name lists this version.
func has(name string) bool { return strings.Contains(os.Getenv(name), version) }

// stage lets a test pause the server at the named point. While the file "VERSION name" exists, it logs that line once
// and blocks. It exits the process if the file is not empty.
func stage(name string) {
	line := version + " " + name
	for logged := false; len(os.Args) == 1; logged = true {
		text, err := os.ReadFile(line)
		if err != nil {
			return
		}
		if !logged {
			log.Println(line, os.Getpid())
		}
		if len(text) > 0 {
			os.Exit(1)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

var kept [][]byte

// forbidDumps forbids core dumps if the environment variable name lists this version.
func forbidDumps(name string) {
	if has(name) {
		syscall.Syscall(syscall.SYS_PRCTL, syscall.PR_SET_DUMPABLE, 0, 0)
	}
}

// A job that starts before main, in every process that gets this far.
func init() {
	if os.Getenv("INIT_JOB") != "" && os.Getenv("LEADERLAST_PROBE") == "" && (len(os.Args) == 1 || os.Args[1] != "upgrade") {
		log.Println("job started in", os.Getpid())
	}
}

func main() {
	forbidDumps("NO_DUMPS")
	setting, noSetting := os.ReadFile("setting.env")
	if noSetting == nil && os.Getenv("SETTING") == "" {
		os.Setenv("SETTING", string(setting))
	}
	if os.Getenv("LEADERLAST_PROBE") == "" {
		stage("initializes")
	}
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	exitOnSIGTERM(os.Getenv("ON_TERM_EARLY"))
	stage("reads its settings")
	if has("KNOWS_NO_FLAG") && len(os.Args) > 1 {
		log.Fatal(version, ": unknown flag ", os.Args[1])
	}
	if names, err := os.ReadFile("keys.conf"); err == nil {
		self.Keys = strings.Fields(string(names))
	}
	if _, err := os.Stat("unready.conf"); err == nil {
		self.Upgrade.Ready = func(context.Context) error { return errors.New("a bad setting") }
	}
	self.Upgrade.MinHealthy, _ = time.ParseDuration(os.Getenv("MIN_HEALTHY"))
	self.Upgrade.ConfirmTimeout, _ = time.ParseDuration(os.Getenv("CONFIRM"))
	self.Restart = restart.Config{LameDuck: -1, DrainBound: 2 * time.Second}
	if has("HAND_OVER") {
		self.HandOver = &restart.HandOverConfig{}
		self.HandOver.Linger, _ = time.ParseDuration(os.Getenv("LINGER"))
	}
	if has("UNWATCHED") {
		self.Upgrade.Watch = upgrade.WatchNever
	}
	if has("MEMBER") {
		self.Upgrade.Cluster = cluster.Single("m1", "http://"+os.Getenv("ADDR"))
	}
	self.Upgrade.Readable = func(_ context.Context, reader string) error {
		if oldest, _ := os.ReadFile("state/schema"); reader < string(oldest) {
			return errors.New("the schema has changed")
		}
		if _, err := os.ReadDir("."); err != nil {
			return errors.New("unable to open database file")
		}
		return nil
	}
	must(self.Boot())
	if has("DROPS_SOCKETS") {
		self.Started.LeavesBy(restart.Method{}) // like a server that never calls LeavesBy
	}
	if has("NO_WAY_BACK") {
		must(self.Started.NoWayBack(context.Background()))
	}
	if has("MIGRATES") {
		must(os.WriteFile("state/schema", []byte(version), 0o600))
	}
	if has("OWN_SIGNALS") {
		noteSIGTERM()
	}
	stage("boots")
	forbidDumps("NO_DUMPS_LATER")
	handleHangUp(os.Getenv("ON_HUP"))
	if has("IGNORES_TERM_FIRST") {
		signal.Ignore(syscall.SIGTERM)
	}
	exitOnSIGTERM(os.Getenv("ON_TERM"))
	if has("PID_FILE") {
		claimPIDFile()
	}
	if has("SIDE_PORT") {
		side, err := net.Listen("tcp", os.Getenv("SIDE"))
		must(err)
		go http.Serve(side, nil)
	}
	if has("BLOCKS") {
		blockThreadsOnSignal()
	}
	if has("LARGE") {
		kept = append(kept, bytes.Repeat([]byte{1}, 150<<20))
	}
	self.Serving = func() error {
		if has("LEAKS") {
			go leak()
		}
		return nil
	}
	var hub sync.Mutex
	self.OnStop(func(context.Context) error { stage("stops"); hub.Lock(); defer hub.Unlock(); return nil })
	srv := &http.Server{Handler: routes(&hub)}
	l, err := self.Listen("tcp", os.Getenv("ADDR"))
	must(err)
	stage("listens")
	must(self.Sockets.Attach(srv))
	if self.HandOver != nil {
		go func() {
			<-self.Sockets.Draining()
			log.Println(version, "has stopped accepting")
		}()
	}
	self.Add(func() error { return srv.Serve(l) }, srv.Shutdown)
	must(self.Run(context.Background()))
}

func routes(hub *sync.Mutex) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, version, " ", os.Getpid()) })
	mux.HandleFunc("/setting", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, os.Getenv("SETTING")) })
	mux.HandleFunc("/child", func(http.ResponseWriter, *http.Request) {
		_, err := syscall.ForkExec("./sleep", []string{"sleep", "600"}, nil)
		must(err)
	})
	mux.HandleFunc("/publish", func(http.ResponseWriter, *http.Request) {
		hub.Lock()
		if !has("DEADLOCKS") {
			hub.Unlock()
		}
	})
	mux.HandleFunc("/leak-one", func(http.ResponseWriter, *http.Request) {
		syscall.Open(os.DevNull, syscall.O_CLOEXEC, 0)
	})
	mux.HandleFunc("/session", func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	for name, fault := range map[string]func(){
		"panic": func() { panic("a bug") }, "exit0": func() { os.Exit(0) }, "exit1": func() { os.Exit(1) },
		"leak": leak, "memory": useMemory, "threads": useThreads,
	} {
		mux.HandleFunc("/"+name, func(http.ResponseWriter, *http.Request) { go fault() })
	}
	return mux
}

// handleHangUp makes SIGHUP log a reload. If action is a number, the process instead exits with that status, without
// notifying the library.
func handleHangUp(action string) {
	if action == "" {
		return
	}
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	go func() {
		for range c {
			if status, err := strconv.Atoi(action); err == nil {
				time.Sleep(200 * time.Millisecond)
				os.Exit(status)
			}
			log.Println(version, "reloads")
		}
	}()
}

// exitOnSIGTERM makes the process exit with status as soon as SIGTERM arrives, without notifying the library.
func exitOnSIGTERM(status string) {
	code, err := strconv.Atoi(status)
	if err != nil {
		return
	}

	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGTERM)
	go func() {
		<-c
		os.Exit(code)
	}()
}

// noteSIGTERM logs the first SIGTERM, and leaves the exit to the test.
func noteSIGTERM() {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGTERM)
	go func() {
		<-c
		log.Println(version, "begins to shut down")
	}()
}

// claimPIDFile exits if the PID file names a running process, even if that is this one.
func claimPIDFile() {
	text, _ := os.ReadFile("app.pid")
	pid, _ := strconv.Atoi(string(text))
	exe, _ := os.Readlink("/proc/" + string(text) + "/exe")
	isZombie := exe == "" && pid > 0 && syscall.Kill(pid, 0) == nil // PID 1 of a container may never reap it
	if exe != "" || isZombie && has("FEARS_ZOMBIES") {
		log.Fatalf("already running as process %s", text)
	}
	must(os.WriteFile("app.pid", []byte(strconv.Itoa(os.Getpid())), 0o644))
}

// leak takes every descriptor as soon as it is free. Like C code, it does not ask for close-on-exec.
func leak() {
	for {
		if _, err := syscall.Open(os.DevNull, 0, 0); err != nil {
			time.Sleep(100 * time.Microsecond)
		}
	}
}

func useMemory() {
	for range 1000 {
		kept = append(kept, bytes.Repeat([]byte{1}, 1<<20))
	}
}

func useThreads() {
	for range 1000 {
		go func() { runtime.LockOSThread(); select {} }()
	}
}

// blockThreadsOnSignal occupies six threads at once after SIGUSR1, as requests do that wait for a disk.
func blockThreadsOnSignal() {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGUSR1)
	go func() {
		<-c
		var calls sync.WaitGroup
		for range 6 {
			calls.Go(func() { syscall.Nanosleep(&syscall.Timespec{Sec: 1}, nil) })
		}
		calls.Wait()
		log.Println(version, "has blocked threads")
	}()
}

func must(err error) {
	if err != nil {
		log.Fatal(version, ": ", err)
	}
}
