package sqlcluster_test

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"net/http"
	"os"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

var version = "1.0.0" // go build -ldflags '-X main.version=1.1.0'

// The main function of a fleet member, which also imports a PostgreSQL driver. An outdated binary neither opens the
// data nor serves requests from it. docs/guides/fleet.md explains each step, and a database outage.
func Example() {
	self := httpserver.New(httpserver.Config{Product: "shop", Version: version, Keys: []string{"release.pub"}})
	fleetDB, err := sql.Open("pgx", os.Getenv("DATABASE_URL")) // a pool for the fleet alone
	if err != nil {
		log.Fatal(err)
	}
	self.Fleet = sqlcluster.New(fleetDB, sqlcluster.Config{Name: os.Getenv("ENVIRONMENT")})
	self.Health = "/healthz"

	err = self.CatchUp(context.Background())
	if errors.Is(err, context.Canceled) { // SIGTERM
		return
	}
	if err != nil {
		log.Fatal(err)
	}

	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(10)
	self.Upgrade.Ready = db.PingContext

	srv := &http.Server{Addr: ":8080", Handler: newRouter(db)}
	if err := self.ListenAndServe(srv); err != nil {
		log.Fatal(err)
	}
}

func newRouter(*sql.DB) http.Handler { return http.NewServeMux() }
