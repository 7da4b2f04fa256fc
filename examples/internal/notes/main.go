//go:build linux

// Command notes is a small server with an SQLite database in WAL mode, which it accesses through the sqlite3 command.
// Its tests take it through upgrades, migrations and failures. It also compiles with the oldest library version.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// stamp holds the version. The tests patch it in each copy of the binary.
var stamp = "<version 1.0.0  >"

var version = strings.TrimSpace(stamp[9:16])

// release returns the schema version and the flaw that the test has configured for this version.
func release() (schema int, flaw string) {
	text, err := os.ReadFile(filepath.Join(os.Getenv("RELEASES"), version))
	must(err)
	fmt.Sscan(string(text), &schema, &flaw)
	return schema, flaw
}

// query runs SQL statements and returns their output. It leaves their writes in the WAL, as a killed server would.
func query(path, statements string) (string, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "notes.db")
	}
	out, err := exec.Command("sqlite3", "-bail", path, ".dbconfig no_ckpt_on_close on", ".timeout 60000", statements).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", statements, err, out)
	}
	_, answer, _ := strings.Cut(string(out), "\n") // the first line is the output of .dbconfig
	return strings.TrimSpace(answer), nil
}

func schemaOf(path string) (int, error) {
	text, err := query(path, "pragma user_version")
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(text)
}

// migrate upgrades the schema by renaming the only column, so that older versions can neither read nor write it.
func migrate(path string, to int) {
	from, err := schemaOf(path)
	must(err)
	change := fmt.Sprintf("begin; alter table notes rename c%d to c%d;", from, to)
	if from == 0 {
		change = fmt.Sprintf("pragma journal_mode=wal; begin; create table notes(c%d);", to)
	}
	if from < to {
		_, err = query(path, fmt.Sprintf("%s pragma user_version=%d; commit", change, to))
		must(err)
	}
}

func main() {
	self := httpserver.New(httpserver.Config{Product: "notes", Version: version, Keys: []string{os.Getenv("KEY")}})
	schema, flaw := release()
	path := os.Getenv("DATA")
	hooks := os.Getenv("HOOKS")
	self.Data.Path = path
	self.Upgrade.MinHealthy = 100 * time.Millisecond

	if strings.Contains(hooks, "check") {
		self.Data.Check = func(path string) error {
			stored, err := schemaOf(path)
			if stored > schema {
				return fmt.Errorf("%w: they have schema %d", datacopy.ErrUnreadable, stored)
			}
			return err
		}
	}
	if strings.Contains(hooks, "format") {
		self.Data.Format = func(path string) (string, error) { return query(path, "pragma user_version") }
	}

	if flaw == "names-no-data" {
		self.Data = datacopy.Config{}
	}

	must(self.Boot())
	migrate(path, schema)
	log.Println("opened by", version)

	switch flaw {
	case "crashes":
		log.Fatal("this release is no good")
	case "hangs":
		time.Sleep(time.Hour)
	case "unready":
		self.Upgrade.Ready = func(context.Context) error { return errors.New("this release is no good") }
	}

	must(self.ListenAndServe(&http.Server{Addr: os.Getenv("ADDR"), Handler: notesHandler(path, schema)}))
}

// notesHandler lists the notes in the database at path, or adds one. A request can also make the server crash.
func notesHandler(path string, schema int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("crash") != "" {
			os.Exit(2) // the status of a panic, which raises the alarm at once
		}

		statement := fmt.Sprintf("select notes.c%d from notes", schema)
		if note, err := strconv.Atoi(r.FormValue("add")); err == nil {
			statement = fmt.Sprintf("insert into notes(c%d) values(%d)", schema, note)
		}

		answer, err := query(path, statement)
		if err != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprintln(w, version, answer)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(version, ": ", err)
	}
}
