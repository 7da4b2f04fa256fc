//go:build linux

package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"syscall"
	"time"
)

// identity returns the version and the PID.
func identity() string { return fmt.Sprint(version, " ", os.Getpid()) }

// routes returns the server's handler. The library does not count a path that ends in /ping or /healthz as traffic, so
// a trial does not wait for its clients.
func (a *app) routes() http.Handler {
	if on("DESCRIBES") {
		return http.HandlerFunc(a.describe)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", a.servePage)
	mux.HandleFunc("/page", a.servePage)
	mux.HandleFunc("/ping", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, identity()) })
	mux.HandleFunc("/process/ping", a.describe)
	mux.HandleFunc("/setting", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, os.Getenv("SETTING")) })

	mux.HandleFunc("/vote/ping", func(http.ResponseWriter, *http.Request) { a.votes.Add(1) })
	mux.HandleFunc("/votes/ping", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, version, " ", a.votes.Load())
	})
	mux.HandleFunc("/job/{kind}", func(_ http.ResponseWriter, r *http.Request) { startChild(r.PathValue("kind")) })

	a.addLongRequests(mux)
	a.addFaults(mux)
	return mux
}

func (a *app) addLongRequests(mux *http.ServeMux) {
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
		awaitFile(stateFile("has the report"))
		fmt.Fprint(w, version)
	})
	mux.HandleFunc("/session", func(w http.ResponseWriter, r *http.Request) {
		log.Println("a session has begun")
		io.Copy(io.Discard, r.Body) // until the client ends the body
		fmt.Fprint(w, version)
	})

	mux.HandleFunc("/hijack", hijackSession)
	mux.HandleFunc("/stream", streamNothing)
	mux.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		streamNothing(w, r)
	})
	mux.HandleFunc("/ticks", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		repeat(w, r, "data: "+version+"\n\n", 500*time.Millisecond, nil)
	})
	mux.HandleFunc("/feed", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		repeat(w, r, "{}\n", 100*time.Millisecond, a.sockets.Draining)
	})
}

// streamNothing sends the header of a response that never ends.
func streamNothing(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Version", version)
	http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

// repeat sends text at every interval, until the request ends or the channel from end is closed. end may be nil.
func repeat(w http.ResponseWriter, r *http.Request, text string, interval time.Duration, end func() <-chan struct{}) {
	for {
		fmt.Fprint(w, text)
		http.NewResponseController(w).Flush()

		var ended <-chan struct{}
		if end != nil {
			ended = end()
		}
		select {
		case <-time.After(interval):
		case <-r.Context().Done():
			return
		case <-ended:
			return
		}
	}
}

func (a *app) addFaults(mux *http.ServeMux) {
	for name, fault := range map[string]func(){
		"panic":          func() { panic("a bug") },
		"exit0":          func() { os.Exit(0) },
		"exit1":          func() { os.Exit(1) },
		"leak":           leakDescriptors,
		"memory":         func() { useMemory(1000) },
		"ignore-sigterm": setUpSIGTERMAgain,
		"threads":        useThreads,
	} {
		mux.HandleFunc("/"+name, func(http.ResponseWriter, *http.Request) { go fault() })
	}

	mux.HandleFunc("/fatal", func(http.ResponseWriter, *http.Request) { log.Fatal("cannot render the report") })
	mux.HandleFunc("/deadlock", deadlock)
	mux.HandleFunc("/leak-one", func(http.ResponseWriter, *http.Request) {
		syscall.Open(os.DevNull, syscall.O_CLOEXEC, 0)
	})
	mux.HandleFunc("/child", func(http.ResponseWriter, *http.Request) {
		_, err := syscall.ForkExec("./sleep", []string{"sleep", "600"}, nil)
		must(err)
	})
	mux.HandleFunc("/publish", func(http.ResponseWriter, *http.Request) {
		a.hub.Lock()
		if !on("DEADLOCKS") {
			a.hub.Unlock()
		}
	})
}
