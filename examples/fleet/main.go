// Command fleet is shop, a server that runs as identical replicas behind a load balancer. The replicas share a
// PostgreSQL database, and upgrade themselves one at a time or in waves. This file is the whole server. The other files
// are its demo:
//
//	go -C examples/fleet run . demo
package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync/atomic"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

var version = "1.0.0" // go build -ldflags '-X main.version=1.1.0'

func main() {
	self := httpserver.New(httpserver.Config{Product: "shop", Version: version, Keys: []string{"release.pub"}})

	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL")) // connects lazily, so nothing is used before CatchUp
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(10)
	db.SetMaxIdleConns(10)
	s := &shop{db: db}
	http.Handle("POST /orders", self.RefuseOutdated(http.HandlerFunc(s.order)))

	fleetDB, err := sql.Open("pgx", os.Getenv("DATABASE_URL")) // a separate pool, which a bad release cannot exhaust
	if err != nil {
		log.Fatal(err)
	}
	self.Fleet = sqlcluster.New(fleetDB, sqlcluster.Config{Name: os.Getenv("SHOP_ENVIRONMENT")})
	self.Health = "/healthz"              // for the load balancer: 503 from a few seconds before a restart
	self.Upgrade.Zone = os.Getenv("ZONE") // for --by-zone
	self.Upgrade.Ready = s.migrate        // a release that cannot migrate gets no clients, and is rolled back

	rehearse(self, fleetDB, s) // for the demo and the tests: leave this line out of your copy

	// A server from an old image installs the fleet's version before it touches the data.
	err = self.CatchUp(context.Background())
	if errors.Is(err, context.Canceled) { // SIGTERM
		return
	}
	if err != nil {
		log.Fatal(err)
	}

	addr := cmp.Or(os.Getenv("SHOP_ADDR"), "127.0.0.1:8080")
	if err := self.ListenAndServe(&http.Server{Addr: addr}); err != nil {
		log.Fatal(err)
	}
}

// A shop takes orders.
type shop struct {
	db       *sql.DB
	migrated atomic.Bool
}

// migrate creates the tables, once per process. Old and new versions serve side by side, so a release may only add to
// the schema.
func (s *shop) migrate(ctx context.Context) error {
	if s.migrated.Load() {
		return nil
	}

	_, err := s.db.ExecContext(ctx, `DO $$ BEGIN
		PERFORM pg_advisory_xact_lock(hashtext('shop')); -- other servers may be starting too
		CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, item text NOT NULL, taken_by text NOT NULL);
	END $$`)
	if err != nil {
		return fmt.Errorf("make the tables: %w", err)
	}

	s.migrated.Store(true)
	return nil
}

// order stores an order, and answers with its number.
func (s *shop) order(w http.ResponseWriter, r *http.Request) {
	id, err := s.insertOrder(r)
	if err != nil {
		log.Printf("take an order: %v", err)
		http.Error(w, "the order was not taken", http.StatusInternalServerError)
		return
	}
	fmt.Fprintf(w, "order %d taken by shop %s\n", id, version)
}

// insertOrder stores the order in r, and returns its number.
func (s *shop) insertOrder(r *http.Request) (id int64, err error) {
	if err := s.migrate(r.Context()); err != nil {
		return 0, err
	}

	const insert = `INSERT INTO orders (item, taken_by) VALUES ($1, $2) RETURNING id`
	err = s.db.QueryRowContext(r.Context(), insert, r.FormValue("item"), version).Scan(&id)
	return id, err
}
