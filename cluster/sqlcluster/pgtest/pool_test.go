package pgtest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
)

func openLimited(t *testing.T, driver, url string) *sql.DB {
	db := open(t, driver, url)
	db.SetMaxOpenConns(4)
	return db
}

// leak takes every connection of db that is or becomes free, until stop returns them.
func leak(t *testing.T, db *sql.DB) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	waits := db.Stats().WaitCount
	for range 8 {
		all.Go(func() {
			if conn, err := db.Conn(ctx); err == nil {
				<-ctx.Done()
				conn.Close()
			}
		})
	}
	until(t, func() error {
		if db.Stats().WaitCount < waits+4 {
			return errors.New("the pool is not exhausted")
		}
		return nil
	})
	return func() { cancel(); all.Wait() }
}

func TestMemberWorksWhileTheApplicationLeaksThePool(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		test := func(url string) {
			db := openLimited(t, driver, url)
			a := join(t, sqlcluster.New(db, still()), "a")
			defer leak(t, db)()
			db.SetConnMaxLifetime(time.Nanosecond)
			busy(t, a)
		}
		test(shared.URL())
		option := map[string]string{"pgx": "&default_query_exec_mode=exec", "postgres": "&binary_parameters=yes"}
		test(urlOf("postgres", bouncer(t, 2)) + option[driver])
	})
}

// A role's limit stands in for max_connections: the server refuses a connection with the same code.
func TestMemberWorksWhileAnUnlimitedPoolFillsTheServer(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		role := unique()
		execute(t, `CREATE ROLE `+role+` LOGIN CONNECTION LIMIT 4`)
		execute(t, `CREATE SCHEMA `+role+` AUTHORIZATION `+role)
		db := open(t, driver, urlOf(role, shared.Addr()))
		c := still()
		c.Schema = role
		a := join(t, sqlcluster.New(db, c), "a")

		for range 4 {
			if conn, err := db.Conn(t.Context()); err == nil {
				defer conn.Close()
			}
		}
		wantError(t, db.PingContext(t.Context()), "too many connections")
		busy(t, a)
	})
}

func TestBrokenKeptConnectionIsReplaced(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWire(t)
		db := openLimited(t, driver, urlOf("postgres", w.addr))
		a := join(t, sqlcluster.New(db, still()), "a")
		for range 3 {
			conn, err := db.Conn(t.Context())
			must(t, err)
			defer conn.Close()
		}
		w.setCut(true)
		w.setCut(false)
		until(t, func() error { return a.Sync(t.Context()) })
		defer leak(t, db)()
		busy(t, a)
	})
}

func TestLostConnectionIsReportedAndKeptAgain(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		name := unique()
		db := openLimited(t, driver, shared.URL()+"&application_name="+name)
		a := join(t, sqlcluster.New(db, still()), "a")
		stop := leak(t, db)
		until(t, func() error { // database/sql picks a waiter at random, which may be the member
			execute(t, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1`, name)
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			if _, _, err := a.Record().Load(ctx, "k"); !errors.As(err, new(interface{ PoolExhausted() })) {
				return fmt.Errorf("the error does not name the pool: %v", err)
			}
			return nil
		})
		stop()
		until(t, func() error {
			_, _, err := a.Record().Load(t.Context(), "k")
			return errors.Join(err, a.Sync(t.Context()))
		})
		defer leak(t, db)()
		busy(t, a)
	})
}

func TestKeptConnectionSurvivesATimeout(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWire(t)
		db := openLimited(t, driver, urlOf("postgres", w.addr))
		a := join(t, sqlcluster.New(db, still()), "a")
		defer leak(t, db)()
		resume := w.silence()
		wantError(t, a.Sync(t.Context()), "PostgreSQL: no answer within")
		resume()
		until(t, func() error { return a.Sync(t.Context()) })
	})
}

// NoWayBack writes the record before Join, while the transaction of a migration is open.
func TestRecordBesideAnOpenTransaction(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		db := openLimited(t, driver, shared.URL())
		tx, err := db.BeginTx(t.Context(), nil)
		must(t, err)
		defer tx.Rollback()
		f := sqlcluster.New(db, still())
		if write(t, f, "k", "v"); db.Stats().InUse != 1 {
			t.Error("a connection is kept before Join, and nothing would release it")
		}
		db.SetMaxIdleConns(0)
		db.SetMaxOpenConns(1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err = f.Record().Load(ctx, "k")
		wantError(t, err, "pool is exhausted", "open transactions")
	})
}
