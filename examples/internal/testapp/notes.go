//go:build linux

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
)

// With the setting NOTES, the server keeps notes in the SQLite database DATA, in WAL mode. It accesses that through the
// sqlite3 command.

// release returns the schema version and the flaw that the test has configured for this version.
func release() (schema int, flaw string) {
	text, err := os.ReadFile(filepath.Join(setting("RELEASES"), version))
	must(err)
	fmt.Sscan(string(text), &schema, &flaw)
	return schema, flaw
}

// query runs SQL statements and returns their output. It leaves their writes in the WAL, as a killed server would.
func query(path, statements string) (string, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "notes.db")
	}
	sqlite := exec.Command("sqlite3", "-bail", path, ".dbconfig no_ckpt_on_close on", ".timeout 60000", statements)
	out, err := sqlite.CombinedOutput()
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

// configureNotes sets the data hooks that the setting HOOKS names.
func (a *app) configureNotes() {
	schema, flaw := release()
	hooks := setting("HOOKS")

	if strings.Contains(hooks, "check") {
		a.data.Check = func(path string) error {
			stored, err := schemaOf(path)
			if stored > schema {
				return fmt.Errorf("%w: they have schema %d", datacopy.ErrUnreadable, stored)
			}
			return err
		}
	}
	if strings.Contains(hooks, "format") {
		a.data.Format = func(path string) (string, error) { return query(path, "pragma user_version") }
	}

	if flaw == "names-no-data" {
		*a.data = datacopy.Config{}
	}
}

// openNotes migrates the database, and then shows the flaw of this version.
func (a *app) openNotes() {
	schema, flaw := release()
	path := setting("DATA")
	migrate(path, schema)
	log.Println("opened by", version)

	switch flaw {
	case "crashes":
		log.Fatal("this release is no good")
	case "hangs":
		time.Sleep(time.Hour)
	case "unready":
		a.engine.Ready = func(context.Context) error { return errors.New("this release is no good") }
	}

	a.srv.Handler = notesHandler(path, schema)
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
