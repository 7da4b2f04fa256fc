package pgtest

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
)

// busy makes all kinds of calls at once.
func busy(t *testing.T, members ...member) {
	var wg sync.WaitGroup
	for _, m := range members {
		for i := range 4 {
			wg.Go(func() {
				ctx, key := t.Context(), fmt.Sprint(m.Self(), i)
				_, _, waited := m.Record().Wait(ctx, "")
				_, swapped := m.Record().Swap(ctx, key, "", []byte("value"))
				d, err := m.Archives().Put(ctx, "", bytes.NewReader([]byte(key)))
				if err == nil {
					var r io.ReadCloser
					if r, _, err = m.Archives().Open(ctx, d); err == nil {
						_, err = io.ReadAll(r)
						r.Close()
					}
				}
				if err := errors.Join(waited, swapped, err, m.Sync(ctx), m.Leave(ctx, "nobody")); err != nil {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
}

func TestTwoConnectionsAtMost(t *testing.T) {
	begin(t)
	s := newSpy(t)
	busy(t, join(t, sqlcluster.New(s.db, quick()), "a"))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.connections > 2 {
		t.Errorf("the pool has opened %d connections", s.connections)
	}
}

func TestPoolOfOne(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		db, c := open(t, driver, shared.URL()), quick()
		db.SetMaxOpenConns(1)
		c.Schema = unique()
		busy(t, join(t, sqlcluster.New(db, c), "a"))
	})
}

func TestSerializableByDefault(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		db, c := open(t, driver, shared.URL()+"&default_transaction_isolation=serializable"), still()
		c.Schema = unique()
		busy(t, join(t, sqlcluster.New(db, c), "a"), join(t, sqlcluster.New(db, c), "b"), join(t, sqlcluster.New(db, c), "c"))
	})
}

// The swap waits for a row while it holds the counter of the record.
func TestSlowSwapDelaysNoHeartbeat(t *testing.T) {
	begin(t)
	c, name := still(), unique()
	a := join(t, sqlcluster.New(open(t, "pgx", shared.URL()+"&application_name="+name), c), "a")
	old := write(t, a.Fleet, "k", "old")
	tx, err := admin.BeginTx(t.Context(), nil)
	must(t, err)
	defer tx.Rollback()
	_, err = tx.Exec(`SELECT FROM leaderlast.upgrade_record WHERE fleet = $1 FOR UPDATE`, c.Name)
	must(t, err)
	swapped := make(chan error, 1)
	go func() {
		_, err := a.Record().Swap(t.Context(), "k", old, []byte("new"))
		swapped <- err
	}()
	awaitLock(t, name)
	join(t, sqlcluster.New(admin, c), "b")
	a.wantView(t, "a* b")
	must(t, tx.Rollback())
	must(t, <-swapped)
}

// awaitLock returns once a connection with that application_name waits for a lock.
func awaitLock(t *testing.T, name string) {
	t.Helper()
	until(t, func() error {
		const text = `SELECT true FROM pg_stat_activity WHERE application_name = $1 AND wait_event_type = 'Lock'`
		return admin.QueryRow(text, name).Scan(new(bool))
	})
}

// invent adds members that have no process.
func invent(t *testing.T, c sqlcluster.Config, n int) {
	must(t, sqlcluster.New(admin, c).Leave(t.Context(), "nobody")) // makes the tables
	execute(t, `INSERT INTO leaderlast.upgrade_members SELECT $1, 'invented-' || n, '{}', true, now(), now(), '1 day', '1 day'
		FROM generate_series(1, $2::integer) n`, c.Name, n)
}

func TestIdleMemberSendsOneStatementPerHeartbeat(t *testing.T) {
	begin(t)
	c, s := sqlcluster.Config{Name: unique(), Heartbeat: 100 * time.Millisecond}, newSpy(t)
	invent(t, c, 5)
	leader := join(t, sqlcluster.New(s.db, c), "leader")
	since := place(t, leader.Fleet)
	for range 20 {
		go leader.Record().Wait(t.Context(), since)
	}
	began := time.Now()
	s.take()
	var all []string
	until(t, func() error {
		_, err := leader.Members(t.Context())
		statements, _ := s.take()
		if all = append(all, statements...); len(all) < 30 {
			return errors.New("too few heartbeats")
		}
		return err
	})
	// A slow machine only sends fewer. A new leader polls more often at first.
	if limit := int(time.Since(began)/c.Heartbeat) + 8; len(all) > limit {
		t.Errorf("%d statements, want at most %d", len(all), limit)
	}
	for _, text := range all {
		if !strings.Contains(text, polling) && !strings.Contains(text, "dead AS") {
			t.Fatalf("neither a heartbeat nor the rare sweep of archives: %s", text)
		}
	}
}

func TestHeartbeatOfALargeFleet(t *testing.T) {
	begin(t)
	c, s := quick(), newSpy(t)
	invent(t, c, 2400)
	a := join(t, sqlcluster.New(s.db, c), "a")
	var silentAfter float64
	must(t, admin.QueryRow(`SELECT extract(epoch FROM silent_after) FROM leaderlast.upgrade_members WHERE fleet = $1 AND id = 'a'`, c.Name).
		Scan(&silentAfter))
	if int(silentAfter) != 40 {
		t.Errorf("one of 2401 members is silent after %v seconds, want 40", silentAfter)
	}
	s.take()
	must(t, sqlcluster.New(admin, c).Leave(t.Context(), "invented-7"))
	must(t, a.Sync(t.Context()))
	if members, err := a.Members(t.Context()); len(members) != 2400 || err != nil {
		t.Errorf("Members = %d, %v; want 2400", len(members), err)
	}
	if statements, received := s.take(); received > 400*(len(statements)+1) { // one may have been under way
		t.Errorf("%d heartbeats have brought %d bytes", len(statements), received)
	}

	// PostgreSQL compiles a statement that it expects to be costly, which takes seconds. That must not happen for a
	// member that is far behind.
	execute(t, `INSERT INTO leaderlast.upgrade_changes SELECT $1, topic, -n, 'tag', ARRAY['invented-' || n]
		FROM generate_series(1, 8192) n, unnest('{record,members}'::text[]) topic`, c.Name)
	execute(t, `ANALYZE leaderlast.upgrade_changes, leaderlast.upgrade_members`)
	must(t, a.Sync(t.Context()))
	statements, _ := s.take()
	var plan string
	must(t, admin.QueryRow(`EXPLAIN (FORMAT JSON) `+statements[0], c.Name, "a", 40.0, -8192, "tag", -8192, "tag").Scan(&plan))
	if strings.Contains(plan, `"JIT"`) {
		t.Errorf("the heartbeat would be compiled: %.500s", plan)
	}
}

func TestCallsEndWhenTheNetworkIsSilent(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWire(t)
		a := join(t, sqlcluster.New(open(t, driver, urlOf("postgres", w.addr)), still()), "a")
		resume := w.silence()
		defer resume()
		wantError(t, a.Sync(t.Context()), "no answer within")
		_, err := a.Members(t.Context())
		wantError(t, err, "no answer within")
		resume()
		until(t, func() error { return a.Sync(t.Context()) })
	})
}

func TestPoolFullOfBrokenConnections(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWire(t)
		db := open(t, driver, urlOf("postgres", w.addr))
		var conns []*sql.Conn
		for range 6 {
			conn, err := db.Conn(t.Context())
			must(t, err)
			conns = append(conns, conn)
		}
		for _, conn := range conns {
			conn.Close()
		}
		w.setCut(true)
		w.setCut(false)
		wantValue(t, sqlcluster.New(db, still()), "k", "")
	})
}
