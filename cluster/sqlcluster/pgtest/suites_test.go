package pgtest

import (
	"testing"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
)

// testFleet runs the suites of a fleet, which include those of its record, its archives and its membership.
func testFleet(t *testing.T, driver, url string) {
	db := open(t, driver, url)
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

// The pool outlives each restart, so it is full of connections that have ended.
func TestRestartOfTheDatabase(t *testing.T) {
	begin(t)
	server := ownServer(t)
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			db := open(t, driver, server.URL())
			trackingtest.TestRestart(t, func(t *testing.T) (tracking.Store, func() tracking.Store) {
				f := sqlcluster.New(db, quick())
				return f.Record(), func() tracking.Store {
					must(t, server.Stop())
					must(t, server.Resume(t.Context()))
					return f.Record()
				}
			})
		})
	}
}
