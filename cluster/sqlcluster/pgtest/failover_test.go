package pgtest

import (
	"context"
	"database/sql"
	"net"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// The first of two hosts accepts connections and never answers. Getting past it takes longer than a heartbeat may.
func TestSilentFirstHost(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		silent, silentPort, _ := net.SplitHostPort(proctest.Listen(t).Addr().String())
		host, port, _ := net.SplitHostPort(shared.Addr())
		db := open(t, driver, "host="+silent+","+host+" port="+silentPort+","+port+
			" user=postgres sslmode=disable connect_timeout=6 target_session_attrs=read-write")
		a := start(t, sqlcluster.New(db, still()), "a")
		until(t, func() error { return a.Sync(t.Context()) })
		a.wantView(t, "a*")
	})
}

func TestReadOnlySessionsAreClosed(t *testing.T) {
	begin(t)
	pgxPool := func(t *testing.T, url string) *sql.DB {
		pool, err := pgxpool.New(context.Background(), url)
		must(t, err)
		t.Cleanup(pool.Close)
		return stdlib.OpenDBFromPool(pool)
	}
	for name, connect := range map[string]func(t *testing.T, role string) *sql.DB{
		"pgx":     func(t *testing.T, role string) *sql.DB { return open(t, "pgx", urlOf(role, shared.Addr())) },
		"pq":      func(t *testing.T, role string) *sql.DB { return open(t, "postgres", urlOf(role, shared.Addr())) },
		"pgxpool": func(t *testing.T, role string) *sql.DB { return pgxPool(t, urlOf(role, shared.Addr())) },
		"pgxpool without the permission": func(t *testing.T, role string) *sql.DB {
			execute(t, "CREATE ROLE "+role+"_app IN ROLE pg_read_all_data, pg_write_all_data")
			execute(t, "ALTER ROLE "+role+" SET role = "+role+"_app") // which may not end a superuser's session
			return pgxPool(t, urlOf(role, shared.Addr()))
		},
		"PgBouncer": func(t *testing.T, role string) *sql.DB {
			return open(t, "pgx", urlOf(role, bouncerAs(t, role, 1))+"&default_query_exec_mode=exec")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, role := still(), unique()
			rev := write(t, sqlcluster.New(admin, c), "k", "before")
			execute(t, "CREATE ROLE "+role+" LOGIN SUPERUSER")
			execute(t, "ALTER ROLE "+role+" SET default_transaction_read_only = on")
			f := sqlcluster.New(connect(t, role), c)
			if _, err := f.Record().Swap(t.Context(), "k", rev, []byte("fenced")); err == nil {
				t.Fatal("a read-only session was made writable")
			} else {
				wantError(t, err, "read-only", "connect to the primary")
			}
			execute(t, "ALTER ROLE "+role+" RESET default_transaction_read_only")
			_, err := f.Record().Swap(t.Context(), "k", rev, []byte("after"))
			must(t, err)
		})
	}
}
