//go:build linux

// Command app is an HTTP server whose settings and faults the tests choose, by its environment and by files.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

var version = "1.0.0"

// is reports whether this version has the given state, which a test sets by creating the file "VERSION state".
func is(state string) bool {
	_, err := os.Stat(version + " " + state)
	return err == nil
}

func duration(variable string) time.Duration {
	d, _ := time.ParseDuration(os.Getenv(variable))
	return d
}

func main() {
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	configure(self)
	must(self.Boot())

	if os.Getenv("LOCKS") != "" {
		lock, err := os.Create("app.lock")
		must(err)
		defer lock.Close()
		must(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	}

	srv := &http.Server{Addr: os.Getenv("ADDR"), Handler: routes(self)}
	if os.Getenv("OWN_DRAIN") != "" {
		self.Upgrade.Drain = func(ctx context.Context) (func(), error) {
			undo, err := self.Sockets.Drain(ctx)
			if err != nil {
				return nil, errors.New(err.Error()) // hides the cause
			}
			return undo, nil
		}
	}
	if os.Getenv("SHUTDOWN_IN_STOP") != "" {
		self.Upgrade.Stop = srv.Shutdown
	}
	if cert := os.Getenv("CERT"); cert != "" {
		must(self.ListenAndServeTLS(srv, cert, os.Getenv("KEY")))
		return
	}
	must(self.ListenAndServe(srv))
}

func configure(self *httpserver.Server) {
	self.Upgrade.MinHealthy = duration("MIN_HEALTHY")
	self.Upgrade.ConfirmTimeout = duration("CONFIRM")
	self.Upgrade.BusyTimeout = duration("BUSY_TIMEOUT")
	self.Upgrade.DrainTimeout = duration("DRAIN_TIMEOUT")
	self.Restart.DrainBound = duration("DRAIN_BOUND")
	self.Restart.CutRequests = os.Getenv("CUT_REQUESTS") != ""
	self.Health = os.Getenv("HEALTH")
	if os.Getenv("API") != "" {
		self.Admin = func(*http.Request) error { return nil }
	}

	if mode := os.Getenv("HAND_OVER"); mode != "" {
		self.HandOver = &restart.HandOverConfig{ReadyTimeout: duration("READY_TIMEOUT")}
		if mode == "release" {
			nothing := func(context.Context) error { return nil }
			self.HandOver.Release = nothing
			self.HandOver.Reacquire = nothing
		}
	}

	var serving atomic.Bool
	self.Serving = func() error {
		serving.Store(true)
		if self.HandOver != nil {
			os.Symlink(fmt.Sprint(os.Getpid()), version+".pid") // fails for all but the first process of a version
		}
		return nil
	}
	started := time.Now()
	coldAtStart := is("starts cold")
	var calls atomic.Int64
	self.Upgrade.Ready = func(ctx context.Context) error {
		if calls.Add(1) == 4 && is("turns cold") {
			must(os.Rename(version+" turns cold", version+" is cold"))
		}
		if is("migrates") {
			must(self.Started.NoWayBack(ctx))
		}

		switch {
		case is("is cold"), coldAtStart && is("starts cold"):
			return fmt.Errorf("the cache is cold after %v", time.Since(started).Truncate(10*time.Second))
		case is("waits for Serving") && !serving.Load():
			return errors.New("not serving yet")
		case is("asks its port"):
			return askOwnPort()
		}
		return nil
	}
}

// askOwnPort fails unless this very process answers. Its connection is as brief as possible.
func askOwnPort() error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + os.Getenv("ADDR") + "/ping")
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if answer, _ := io.ReadAll(resp.Body); string(answer) != identity() {
		return fmt.Errorf("%q answers on the port", answer)
	}
	return nil
}

func identity() string { return fmt.Sprint(version, " ", os.Getpid()) }

func routes(self *httpserver.Server) http.Handler {
	coldAtStart := is("starts cold")
	mux := http.NewServeMux()
	mux.HandleFunc("/ping", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, identity()) })
	var pages atomic.Int64
	mux.HandleFunc("/page", func(w http.ResponseWriter, _ *http.Request) {
		switch {
		case is("learns from failures") && pages.Add(1) <= 100:
			self.Started.StillStarting()
			w.WriteHeader(http.StatusServiceUnavailable)
		case is("is cold"), coldAtStart && is("starts cold"), is("fails"):
			w.WriteHeader(http.StatusServiceUnavailable)
		case is("hangs"):
			select {}
		}
		fmt.Fprint(w, version)
	})

	mux.HandleFunc("/download", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, "large") })
	mux.HandleFunc("/upload", func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n)
	})
	mux.HandleFunc("/poll", func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(3 * time.Second)
		fmt.Fprint(w, version)
	})
	mux.HandleFunc("/report", func(w http.ResponseWriter, _ *http.Request) {
		log.Println("a report has begun")
		for !is("has the report") {
			time.Sleep(20 * time.Millisecond)
		}
		fmt.Fprint(w, version)
	})
	mux.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	mux.HandleFunc("/feed", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		for r.Context().Err() == nil {
			fmt.Fprintln(w, "{}")
			http.NewResponseController(w).Flush()
			select {
			case <-time.After(100 * time.Millisecond):
			case <-self.Sockets.Draining():
				return
			}
		}
	})

	mux.HandleFunc("/job/{kind}", func(_ http.ResponseWriter, r *http.Request) { startJob(r.PathValue("kind")) })
	return mux
}

// startJob starts a child process with the name kind, which also says how it is tied to the server.
func startJob(kind string) {
	sleep, err := exec.LookPath("sleep")
	must(err)
	must(os.Symlink(sleep, kind))
	job := exec.Command("./"+kind, "600")
	job.Args[0] = "sleep" // for a program that has several names

	switch kind {
	case "piped":
		job.Stdout = new(strings.Builder)
	case "tied":
		job.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	}

	// Pdeathsig is sent when the thread ends that has started the child. This one lasts until the exec.
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		started <- job.Start()
		job.Wait()
	}()
	must(<-started)
}

func must(err error) {
	if err != nil {
		log.Fatal(version, ": ", err)
	}
}
