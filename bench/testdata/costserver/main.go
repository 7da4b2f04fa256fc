// Command costserver is the server that BenchmarkCost upgrades: a standalone httpserver with default settings.
//
// Version 1.0.0 is always healthy. Any other version behaves as the environment specifies, so that one release serves
// all cases of the benchmark.
//
//	COST_ADDR       the address to listen on
//	COST_RESTART    "exec" or "hand-over"
//	COST_BEHAVIOUR  how the release behaves; see the constants
//	COST_DOWNLOAD   the file to serve at /download
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// The values of COST_BEHAVIOUR.
const (
	healthy       = "healthy"
	warmsUp       = "warms-up"
	startsCold    = "starts-cold"
	relapses      = "relapses"
	panicsAtStart = "panics-at-start"
	hangsAtStart  = "hangs-at-start"
	neverReady    = "never-ready"
	answers500    = "answers-500"
	requestsHang  = "requests-hang"
)

const (
	firstVersion  = "1.0.0"
	warmUpTime    = 6 * time.Second
	coldTime      = 8 * time.Second // of startsCold, whose Ready hook passes
	readyTime     = 4 * time.Second // of relapses
	eventInterval = 500 * time.Millisecond

	// forever is longer than any run of the benchmark.
	forever = 24 * time.Hour
)

// version is set by the linker.
var version = firstVersion

// An application has the handlers and the readiness check of one process.
type application struct {
	behaviour string
	started   time.Time
}

func main() {
	app := &application{behaviour: healthy, started: time.Now()}
	if version != firstVersion {
		app.behaviour = os.Getenv("COST_BEHAVIOUR")
	}

	self := httpserver.New(httpserver.Config{Product: "costserver", Version: version, Keys: []string{"release.pub"}})
	self.Upgrade.Ready = app.ready
	if os.Getenv("COST_RESTART") == "hand-over" {
		self.HandOver = &restart.HandOverConfig{}
	}

	// The probe and the upgrade commands exit in Boot, so the faults below affect only a real start.
	if err := self.Boot(); err != nil {
		log.Fatal(err)
	}
	switch app.behaviour {
	case panicsAtStart:
		panic("this release cannot start")
	case hangsAtStart:
		time.Sleep(forever)
	}

	http.HandleFunc("GET /{$}", app.serveVersion)
	http.HandleFunc("GET /download", serveDownload)
	http.HandleFunc("GET /events", serveEvents)
	if err := self.ListenAndServe(&http.Server{Addr: os.Getenv("COST_ADDR")}); err != nil {
		log.Fatal(err)
	}
}

func (a *application) ready(context.Context) error {
	if a.behaviour == neverReady {
		return errors.New("this release is never ready")
	}

	if a.behaviour == relapses && time.Since(a.started) > readyTime {
		return errors.New("this release is no longer ready")
	}

	warmingUp := a.behaviour == warmsUp && time.Since(a.started) < warmUpTime
	if warmingUp {
		return errors.New("this release is still warming up")
	}
	return nil
}

func (a *application) serveVersion(w http.ResponseWriter, r *http.Request) {
	if err := a.ready(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}

	if a.behaviour == startsCold && time.Since(a.started) < coldTime {
		http.Error(w, "this release is still cold", http.StatusInternalServerError)
		return
	}

	switch a.behaviour {
	case answers500:
		http.Error(w, "this release fails every request", http.StatusInternalServerError)
	case requestsHang:
		// Like a deadlocked handler, this one ignores the cancellation of its request.
		time.Sleep(forever)
	default:
		fmt.Fprint(w, version)
	}
}

func serveDownload(w http.ResponseWriter, r *http.Request) {
	http.ServeFile(w, r, os.Getenv("COST_DOWNLOAD"))
}

func serveEvents(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for {
		fmt.Fprintf(w, "data: %s\n\n", version)
		if err := http.NewResponseController(w).Flush(); err != nil {
			return
		}

		select {
		case <-r.Context().Done():
			return
		case <-time.After(eventInterval):
		}
	}
}
