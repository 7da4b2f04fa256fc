package httpserver_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"log"
	"net/http"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// A server with a configuration file and a database sets three hooks. docs/guides/server.md explains them.
func Example_production() {
	self := httpserver.New(httpserver.Config{Product: "notes", Version: version, Keys: []string{"release.pub"}})
	if err := self.Boot(); err != nil {
		log.Fatal(err)
	}
	settings, err := loadSettings("notes.conf")
	if err != nil {
		log.Fatal(err)
	}
	db, err := openDatabase(settings)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	self.Upgrade.Startable = func(context.Context) error { _, err := loadSettings("notes.conf"); return err }
	self.Upgrade.Ready = db.PingContext
	if err := self.ListenAndServe(&http.Server{Addr: settings.Addr, Handler: newRouter(db)}); err != nil {
		log.Fatal(err)
	}
}

type settings struct{ Addr, Driver, Database string }

func loadSettings(name string) (s settings, err error) {
	data, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	return s, err
}

func openDatabase(s settings) (*sql.DB, error) { return sql.Open(s.Driver, s.Database) }

func newRouter(*sql.DB) http.Handler { return http.NewServeMux() }
