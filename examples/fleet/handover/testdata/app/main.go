// Command app has sessions and jobs that last until the test ends them. Files in its working directory control it,
// and it appends what it does to the file events.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/daemon"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

var version string

func main() {
	handOver := &restart.HandOverConfig{Linger: time.Hour}
	if exists("brief") {
		handOver.Linger = time.Second
	}
	if exists("one-old") {
		handOver.MaxOld = 1
	}
	if exists("release") {
		handOver.Release = func(context.Context) error { return nil }
		handOver.Reacquire = handOver.Release
	}
	if exists("exec") {
		handOver = nil
	}
	var readyCalls atomic.Int64
	engine := upgrade.Config{
		MinHealthy: 200 * time.Millisecond, StopTimeout: 5 * time.Minute,
		Notify:    func(_ context.Context, n upgrade.Notice) error { return event("notice " + n.Type + " " + n.Text) },
		Committed: func(context.Context) error { return event("committed") },
		Stop:      func(context.Context) error { return event("stop hook") },
		Ready: func(context.Context) error {
			if readyCalls.Add(1) > 3 && exists("relapse-"+version) || exists("unready-"+version) {
				return errors.New("not ready")
			}
			return nil
		},
	}
	if exists("long-trial") {
		engine.MinHealthy = 10 * time.Second
	}
	if exists("bake") {
		engine.BakeTime = time.Hour
	}
	sockets := restart.Config{DrainBound: 500 * time.Millisecond, Quiet: 100 * time.Millisecond}
	keys := []string{"release.pub"}
	if exists("http") {
		sockets.Quiet = 10 * time.Second // a client that stalls for longer before its request counts as idle
		serveHTTP(httpserver.New(httpserver.Config{
			Product: "app", Version: version, Keys: keys, Upgrade: engine, Restart: sockets, HandOver: handOver,
		}))
	} else {
		serveTCP(daemon.New(daemon.Config{
			Product: "app", Version: version, Keys: keys, Upgrade: engine, Restart: sockets, HandOver: handOver,
		}))
	}
}

func serveHTTP(self *httpserver.Server) {
	must(self.Boot())
	start(self.Started)
	must(self.ListenAndServe(&http.Server{Addr: os.Getenv("ADDR"), Handler: http.HandlerFunc(handle)}))
}

func handle(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/stream" {
		w.Header().Set("Version", version)
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	} else if r.Header.Get("Upgrade") == "" {
		fmt.Fprint(w, version)
	} else if c, rw, err := http.NewResponseController(w).Hijack(); err == nil {
		session(c, rw.Reader)
	}
}

func serveTCP(self *daemon.Server) {
	if exists("data") {
		self.Data.Path = "data"
	}
	must(self.Boot())
	if url := os.Getenv("DB"); url != "" {
		db, err := sql.Open("pgx", url)
		must(err)
		self.Fleet = sqlcluster.New(db, sqlcluster.Config{Name: os.Getenv("FLEET"), Heartbeat: 250 * time.Millisecond})
		self.Upgrade.MinAvailable = "0"
		must(self.CatchUp(context.Background()))
		self.Started.Outdated()
	}
	start(self.Started)
	self.OnStop(func(context.Context) error { return event("closed database") })
	addWorker(self)
	l, err := self.Listen("tcp", os.Getenv("ADDR"))
	must(err)
	if exists("stream") {
		srv := &http.Server{Handler: http.HandlerFunc(handle)}
		must(self.Sockets.Attach(srv))
		self.Add(func() error { return srv.Serve(l) }, srv.Shutdown)
		must(self.Run(context.Background()))
		return
	}
	self.Add(func() error {
		for {
			c, err := l.Accept()
			if err != nil {
				return err
			}
			go func() {
				r := bufio.NewReader(c)
				if _, err := http.ReadRequest(r); err == nil {
					session(c, r)
				}
				c.Close()
			}()
		}
	}, func(context.Context) error { return l.Close() })
	must(self.Run(context.Background()))
}

// start migrates, hangs or crashes at startup, if a control file for this version asks for that.
func start(started *upgrade.Started) {
	if exists("migrate-" + version) {
		must(started.NoWayBack(context.Background()))
		must(event("migrates"))
		for exists("migrating") {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if exists("hang-" + version) {
		must(event("hangs"))
		for exists("hang-" + version) {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if os.Remove("crash-"+version) == nil {
		panic("this release crashes")
	}
}

// session answers each line with the version and the PID.
func session(c io.WriteCloser, r io.Reader) {
	defer c.Close()
	for lines := bufio.NewScanner(r); lines.Scan(); {
		fmt.Fprintln(c, version, os.Getpid())
	}
}

// addWorker takes one job at a time. The job NAME is the file NAME.job, and lasts while NAME.running exists.
func addWorker(self *daemon.Server) {
	fetching, stopFetching := context.WithCancel(context.Background())
	self.Add(func() error {
		for ; fetching.Err() == nil; time.Sleep(10 * time.Millisecond) {
			jobs, _ := filepath.Glob("*.job")
			if len(jobs) == 0 {
				continue
			}
			name := jobs[0][:len(jobs[0])-len(".job")]
			if os.Rename(jobs[0], name+".running") != nil {
				continue
			}
			done := self.Request("job")
			must(event("began " + name))
			for exists(name + ".running") {
				time.Sleep(10 * time.Millisecond)
			}
			done(event("finished " + name))
		}
		return nil
	}, func(context.Context) error { stopFetching(); return event("stopped fetching") })
}

func event(text string) error {
	f, err := os.OpenFile("events", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, version, text)
	return errors.Join(err, f.Close())
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func must(err error) {
	if err != nil {
		log.Fatal(version, ": ", err)
	}
}
