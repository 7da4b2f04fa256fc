//go:build linux

// Command accounts is a small server with a bbolt database, which it opens before Boot, as a server with the five lines
// of the README does. Its tests take it through migrations and failures without a hook for its data.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// stamp holds the version. The tests patch it in each copy of the binary.
var stamp = "<version 1.0.0>"

var version = stamp[9:14]

// has reports whether the test has given this version the trait.
func has(trait string) bool {
	text, _ := os.ReadFile(filepath.Join("traits", version))
	return slices.Contains(strings.Fields(string(text)), trait)
}

func main() {
	self := httpserver.New(httpserver.Config{Product: "accounts", Version: version, Keys: []string{os.Getenv("KEY")}})
	self.Upgrade.MinHealthy = 100 * time.Millisecond
	self.Upgrade.BakeTime = time.Hour
	configure(self)

	db, err := bbolt.Open("accounts", 0o600, &bbolt.Options{Timeout: time.Second})
	must(err)
	key := "balance"
	if has("migrates") {
		key = "cents"
		move(db, "balance", key, 0)
	}
	if has("crashes") {
		panic("this release is broken")
	}

	if has("raft") {
		openRaftStore()
	}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("crash") != "" {
			os.Exit(2) // the status of a panic
		}
		amount, _ := strconv.Atoi(r.FormValue("add"))
		fmt.Fprint(w, version, " ", move(db, key, key, amount))
	})
	must(self.ListenAndServe(&http.Server{Addr: os.Getenv("ADDR")}))
}

// configure makes the settings that the traits of this version call for.
func configure(self *httpserver.Server) {
	data := datacopy.Config{Path: "accounts", Check: func(string) error { return nil }}
	if has("readable") {
		self.Upgrade.Readable = upgrade.AlwaysReadable
	}
	if has("no-analysis") {
		self.Upgrade.SkipChecks = []string{"canary-analysis"}
	}
	if has("long-trial") {
		self.Upgrade.MinHealthy = time.Minute
	}
	if has("feed") {
		self.Feed = "site"
	}
	if has("hand-over") {
		self.HandOver = &restart.HandOverConfig{}
	}
	if has("data") || has("data-without-boot") {
		self.Data = data
	}
	if has("data") || has("data-after-boot") {
		must(self.Boot())
	}
	if has("data-after-boot") {
		self.Data = data
	}
}

// move adds amount to the number under the key from, stores the sum under the key to, and returns it. It writes nothing
// if that changes nothing.
func move(db *bbolt.DB, from, to string, amount int) (sum int) {
	tx, err := db.Begin(true)
	must(err)
	defer tx.Rollback()
	bucket, err := tx.CreateBucketIfNotExists([]byte("accounts"))
	must(err)

	stored, _ := strconv.Atoi(string(bucket.Get([]byte(from))))
	sum = stored + amount
	if amount == 0 && (from == to || sum == 0) {
		return sum
	}
	must(bucket.Delete([]byte(from)))
	must(bucket.Put([]byte(to), []byte(strconv.Itoa(sum))))
	must(tx.Commit())
	return sum
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
