package pgtest

import (
	"testing"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
)

// testFleet runs the suites of a fleet, which include those of its record, its archives and its membership.
func testFleet(t *testing.T, driver, url string) {
	db := open(t, driver, url)
	db.SetMaxOpenConns(100) // each member keeps one
	db.SetMaxIdleConns(100) // a new connection costs the server more than many statements
	fleettest.TestFleet(t, func(*testing.T) func() upgrade.Fleet {
		c := quick()
		return func() upgrade.Fleet { return sqlcluster.New(db, c) }
	})
}

func TestFleet(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) { testFleet(t, driver, shared.URL()) })
}

func TestFleetThroughPgBouncer(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		option := map[string]string{"pgx": "&default_query_exec_mode=exec", "postgres": "&binary_parameters=yes"}[driver]
		testFleet(t, driver, urlOf("postgres", bouncer(t, 4))+option)
	})
}

func TestOutage(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		fleettest.TestOutage(t, func(t *testing.T) (func() upgrade.Fleet, func(bool)) {
			c, w := quick(), newWire(t)
			db := open(t, driver, urlOf("postgres", w.addr))
			return func() upgrade.Fleet { return sqlcluster.New(db, c) }, w.setCut
		})
	})
}

// These stop a server. They share one, since it takes a second to make.
func TestOwnServer(t *testing.T) {
	begin(t)
	server, err := localpg.Start(t.Context(), "")
	must(t, err)
	defer server.Close()
	t.Run("restart", func(t *testing.T) { testRestart(t, server) })
	t.Run("failover", func(t *testing.T) { testFailover(t, server) })
}

// testRestart alternates between the drivers from clause to clause. Their pools outlive each restart of the server, so
// they hold broken connections.
func testRestart(t *testing.T, server *localpg.Server) {
	db, other := open(t, "pgx", server.URL()), open(t, "postgres", server.URL())
	trackingtest.TestRestart(t, func(t *testing.T) (tracking.Store, func() tracking.Store) {
		db, other = other, db
		f := sqlcluster.New(db, quick())
		return f.Record(), func() tracking.Store {
			must(t, server.Stop())
			must(t, server.Resume(t.Context()))
			return f.Record()
		}
	})
}
