package datacopy_test

import (
	"database/sql"
	"fmt"
	"log"
	"net/http"

	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

const schema = 2 // this version migrates older databases to it, and sets user_version

// checkSchema checks that this version can read the SQLite database at path.
func checkSchema(path string) error {
	db, err := sql.Open("sqlite", path) // the driver that your server uses
	if err != nil {
		return err
	}
	defer db.Close()
	var found int
	if err := db.QueryRow("PRAGMA user_version").Scan(&found); err != nil {
		return err
	}
	if found > schema {
		return fmt.Errorf("%w: they have schema %d", datacopy.ErrUnreadable, found)
	}
	return nil
}

// With package httpserver, open the data after Boot has returned.
func Example() {
	self := httpserver.New(httpserver.Config{Product: "notes", Version: "1.1.0", Keys: []string{"release.pub"},
		Data: datacopy.Config{Path: "notes.db", Check: checkSchema}}) // a file, or a directory
	if err := self.Boot(); err != nil {
		log.Fatal(err)
	}
	// ... open notes.db, and migrate it ...
	if err := self.ListenAndServe(&http.Server{Addr: ":8080"}); err != nil {
		log.Fatal(err)
	}
}
