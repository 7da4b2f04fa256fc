// Command ledger stores entries in an append-only file, for the tests of Rehearse. It serves HTTP with package
// httpserver, or a line protocol with package daemon if PROTOCOL is "lines". FLAW selects a defect of version 1.1.0.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/daemon"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

const (
	dataFile = "ledger.txt"
	header   = "format 1\n"
)

var (
	version = "dev"
	listen  = flag.String("listen", "", "address to listen on")
)

// has reports whether this binary should show the named flaw, which a test selects for the new version only.
func has(flaw string) bool { return version == "1.1.0" && os.Getenv("FLAW") == flaw }

// main runs a small server for tests of Rehearse. Environment variables select its protocol and a deliberate flaw.
func main() {
	if os.Args[0] == "worker" {
		time.Sleep(time.Minute)
		return
	}
	trusted, threshold := keys()
	if file := os.Getenv("KEY_FILE"); file != "" && !has("wrong key") {
		trusted, threshold = []string{file}, 1
	}
	settings := upgrade.Config{Threshold: threshold, MinHealthy: 300 * time.Millisecond, Feed: "releases"}
	if has("bad companion") {
		settings.Companions = []string{"plugins/auth"}
	}
	if has("cannot drain") { // which a rollback ignores
		settings.Drain = func(context.Context) (func(), error) { return nil, errors.New("no such table") }
	}
	if has("no feed") {
		settings.Feed = ""
	}
	if os.Getenv("FLAW") == "long trial" {
		settings.MinHealthy = time.Minute
	}
	if os.Getenv("PROTOCOL") == "lines" {
		self := daemon.New(daemon.Config{Product: "ledger", Version: version, Keys: trusted, Upgrade: settings})
		if has("late bad companion") { // which the probe cannot see
			self.Upgrade.Companions = []string{"plugins/auth"}
		}
		must(self.Boot())
		if has("cannot restart") {
			self.Upgrade.Restart = restart.Exit(restart.ExitConfig{Code: 200})
		}
		if has("needs a predecessor") && self.Started.UpgradedFrom == "" {
			log.Fatal("no predecessor")
		}
		open()
		serveLines(self)
		return
	}
	self := httpserver.New(httpserver.Config{Product: "ledger", Version: version, Keys: trusted})
	self.Upgrade = settings
	must(self.Boot())
	open()
	http.HandleFunc("/entries", func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, answer(r.FormValue("add")))
	})
	must(self.ListenAndServe(&http.Server{Addr: *listen}))
}

func serveLines(self *daemon.Server) {
	l, err := self.Listen("tcp", *listen)
	must(err)
	self.Add(func() error {
		for {
			c, err := l.Accept()
			if err != nil {
				return err
			}
			go func() {
				defer c.Close()
				entry, _ := bufio.NewReader(c).ReadString('\n')
				if entry = strings.TrimSpace(entry); entry != "" || !has("drops requests") {
					io.WriteString(c, "ok "+answer(entry))
				}
			}()
		}
	}, func(context.Context) error { return l.Close() })
	must(self.Run(context.Background()))
}

// open parses the flags, and creates or checks the data file.
func open() {
	flag.Parse()
	if has("long trial") { // two workers: one leaves the process group, the other the environment
		for _, worker := range []*exec.Cmd{{SysProcAttr: &syscall.SysProcAttr{Setsid: true}}, {Env: []string{}}} {
			worker.Path, worker.Args = os.Args[0], []string{"worker"}
			must(worker.Start())
		}
	}
	log.Println("opening the ledger with", version)
	data, err := os.ReadFile(dataFile)
	switch {
	case os.IsNotExist(err), has("loses the data"):
		must(os.WriteFile(dataFile, []byte(header), 0o600))
	case has("migrates"):
		must(os.WriteFile(dataFile, []byte(strings.Replace(string(data), header, "format 2\n", 1)), 0o600))
	case has("rejects the data"), !strings.HasPrefix(string(data), header):
		log.Fatalf("%s cannot read %.8q", version, data)
	}
}

// answer appends the entry unless it is empty, and returns all entries.
func answer(entry string) string {
	f, err := os.OpenFile(dataFile, os.O_RDWR|os.O_APPEND, 0)
	must(err)
	defer f.Close()
	if entry != "" {
		_, err = fmt.Fprint(f, entry, ";")
		must(err)
	}
	data, err := os.ReadFile(dataFile)
	must(err)
	return string(data[len(header):])
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
