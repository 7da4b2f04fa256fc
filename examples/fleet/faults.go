package main

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// spoilt is the faults.Kind that this binary has on every server. It is set by the linker.
var spoilt string

// A fileFault is a fault of one version on one server. It is active while the file NAME-VERSION exists in the server's
// working directory.
type fileFault string

const (
	slowStart    fileFault = "slow-start"  // delays serving until the file is removed
	slowFetch    fileFault = "slow-fetch"  // blocks archive downloads, but not heartbeats
	notReady     fileFault = "not-ready"   // serves, but fails the Ready hook
	dies         fileFault = "dies"        // kills the process when it begins to serve
	irreversible fileFault = "no-way-back" // calls NoWayBack before serving
	noDatabase   fileFault = "no-database" // gives the fleet a closed database
)

func (t fileFault) file(version string) string { return string(t) + "-" + version }

// active reports whether the fault's control file exists for the running version, and logs that if so.
func (t fileFault) active() bool {
	if _, err := os.Stat(t.file(version)); err != nil {
		return false
	}
	log.Print("trouble: ", t.file(version))
	return true
}

// waitUntilCleared blocks while the fault is active, or until ctx is done.
func (t fileFault) waitUntilCleared(ctx context.Context) {
	for t.active() && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
}

// injectFaults installs the hooks that inject faults into the server, and boots it.
func injectFaults(self *httpserver.Server) {
	ready := self.Upgrade.Ready
	self.Upgrade.Ready = func(ctx context.Context) error {
		if notReady.active() {
			return errors.New("a test has made it ill")
		}
		return ready(ctx)
	}

	release, err := faults.New(spoilt, slog.Warn)
	must(err)
	if release.Is(faults.Errors) {
		routes := http.DefaultServeMux
		http.DefaultServeMux = http.NewServeMux()
		http.Handle("/", release.Handler(routes))
	}

	self.Serving = func() error {
		if !dies.active() {
			return release.Serving()
		}
		process, err := os.FindProcess(os.Getpid())
		must(err)
		return process.Kill()
	}

	if noDatabase.active() {
		db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
		must(err)
		must(db.Close())
		self.Fleet = sqlcluster.New(db, sqlcluster.Config{})
	}
	self.Fleet = slowFleet{self.Fleet}

	// The remaining faults take effect after the boot.
	if self.Started == nil {
		must(self.Boot())
	}
	slowStart.waitUntilCleared(context.Background())
	if irreversible.active() {
		must(self.Started.NoWayBack(context.Background()))
	}
}

// A slowFleet blocks archive downloads while slowFetch is active.
type slowFleet struct{ upgrade.Fleet }

func (f slowFleet) Archives() archive.Store { return slowArchives{f.Fleet.Archives()} }

// Name forwards the optional method, which a wrapper would otherwise hide.
func (f slowFleet) Name() string {
	if named, ok := f.Fleet.(interface{ Name() string }); ok {
		return named.Name()
	}
	return ""
}

// ExpectRecord forwards the optional method, which a wrapper would otherwise hide.
func (f slowFleet) ExpectRecord() {
	if expecting, ok := f.Fleet.(interface{ ExpectRecord() }); ok {
		expecting.ExpectRecord()
	}
}

type slowArchives struct{ archive.Store }

func (a slowArchives) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	slowFetch.waitUntilCleared(ctx)
	return a.Store.Open(ctx, d)
}
