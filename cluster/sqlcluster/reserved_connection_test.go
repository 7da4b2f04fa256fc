package sqlcluster

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// A fakeServer answers every statement with an empty row. As with pgx, cancelling a statement breaks its connection.
type fakeServer struct {
	unreachable
	t       *testing.T
	db      *sql.DB
	d       *database
	end     context.CancelFunc // ends the member
	dialled atomic.Int32
	refuses atomic.Bool  // new connections
	delay   atomic.Int64 // of new connections
	dialing atomic.Int32
}

type fakeConn struct {
	driver.Conn
	broken bool
}

type emptyRow struct{}

func (emptyRow) Columns() []string         { return nil }
func (emptyRow) Close() error              { return nil }
func (emptyRow) Next([]driver.Value) error { return nil }

func (s *fakeServer) Connect(ctx context.Context) (driver.Conn, error) {
	if s.refuses.Load() {
		return nil, errRefused
	}
	s.dialing.Add(1)
	defer s.dialing.Add(-1)
	if err := wait.For(ctx, time.Duration(s.delay.Load())); err != nil {
		return nil, err
	}
	s.dialled.Add(1)
	return &fakeConn{}, nil
}

func (c *fakeConn) Close() error  { return nil }
func (c *fakeConn) IsValid() bool { return !c.broken }

// QueryContext takes as long as its last argument specifies.
func (c *fakeConn) QueryContext(ctx context.Context, _ string, args []driver.NamedValue) (driver.Rows, error) {
	err := wait.For(ctx, time.Duration(args[1].Value.(int64)))
	c.broken = err != nil
	return emptyRow{}, err
}

// withPool runs test in fake time, after the first heartbeat of a member on a pool of that size.
func withPool(t *testing.T, size int, test func(s *fakeServer)) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeServer{t: t}
		s.db = sql.OpenDB(s)
		defer s.db.Close()
		s.db.SetMaxOpenConns(size)
		s.d = newDatabase(s.db, Config{}.withDefaults())
		ctx, end := context.WithCancel(t.Context())
		s.end = end
		s.d.pool.keepUntil(ctx)
		s.beat(0, "")
		test(s)
		time.Sleep(maxDialTime) // statements and connection attempts may outlast their callers
	})
}

// run runs a statement that takes d, and expects an error that contains want, or none if want is "".
func (s *fakeServer) run(ctx context.Context, l lane, d time.Duration, want string) error {
	s.t.Helper()
	err := s.d.run(ctx, l, &statement{args: []any{int64(d)}})
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		s.t.Errorf("error = %v, want %q", err, want)
	}
	return err
}

func (s *fakeServer) beat(d time.Duration, want string) {
	s.t.Helper()
	_ = s.run(s.t.Context(), s.d.beats, d, want)
}

// leak takes all free connections, and waits for more.
func (s *fakeServer) leak() {
	for range 10 {
		go s.db.Conn(s.t.Context())
	}
	synctest.Wait()
}

func (s *fakeServer) wantInUse(want int) {
	s.t.Helper()
	if got := s.db.Stats().InUse; got != want {
		s.t.Errorf("%d connections are in use, want %d", got, want)
	}
}

func TestKeepingFollowsMaxOpenConns(t *testing.T) {
	withPool(t, 0, func(s *fakeServer) {
		for _, c := range []struct{ size, kept int }{{3, 0}, {4, 1}, {1, 0}, {100, 1}, {2, 0}, {0, 1}} {
			s.db.SetMaxOpenConns(c.size)
			s.beat(0, "")
			s.wantInUse(c.kept)
		}
	})
}

func TestLanesShareTheKeptConnection(t *testing.T) {
	withPool(t, 4, func(s *fakeServer) {
		s.leak()
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() { _ = s.run(s.t.Context(), s.d.work, time.Second, "") })
		}
		synctest.Wait()
		s.beat(0, "") // would time out behind all of them
		all.Wait()
	})
}

func TestKeptConnectionExpiresOnlyIfItCanBeReplaced(t *testing.T) {
	withPool(t, 4, func(s *fakeServer) {
		s.db.SetConnMaxLifetime(time.Minute)
		time.Sleep(time.Hour)
		if s.beat(0, ""); s.dialled.Load() != 2 {
			s.t.Errorf("%d connections were opened, want 2", s.dialled.Load())
		}
		s.leak()
		time.Sleep(time.Hour)
		s.beat(0, "")
	})
}

func TestKeptConnectionSurvivesASlowStatement(t *testing.T) {
	withPool(t, 4, func(s *fakeServer) {
		s.beat(time.Hour, "PostgreSQL: no answer") // is cancelled at once, since connections are free
		s.beat(0, "")
		s.leak()
		s.beat(8*time.Second, "PostgreSQL: no answer")
		s.beat(0, "")
		s.beat(time.Hour, "PostgreSQL: no answer")
		time.Sleep(maxOverrun + time.Second)
		s.beat(0, "pool is exhausted")
	})
}

func TestKeptConnectionIsReleased(t *testing.T) {
	withPool(t, 4, func(s *fakeServer) {
		s.end()
		synctest.Wait()
		s.wantInUse(1) // for Leave
		time.Sleep(2 * leaveTime)
		s.wantInUse(0)
		s.beat(0, "")
		s.wantInUse(0)
	})
	withPool(t, 4, func(s *fakeServer) {
		s.leak()
		s.db.Close()
		s.beat(0, "database is closed")
		s.wantInUse(3)
	})
}

func TestErrorNamesTheExhaustedPool(t *testing.T) {
	withPool(t, 3, func(s *fakeServer) {
		s.leak()
		s.beat(0, "pool is exhausted: the application holds every connection (MaxOpenConns is 3)")
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		defer cancel()
		err := s.run(ctx, s.d.work, 0, "a *sql.DB of its own")
		if !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, new(interface{ PoolExhausted() })) {
			s.t.Errorf("%#v lacks its cause, or the method that the engine looks for", err)
		}
	})
	withPool(t, 1, func(s *fakeServer) { // the fleet's own statement fills the pool
		go s.run(s.t.Context(), s.d.work, time.Hour, "PostgreSQL: no answer")
		synctest.Wait()
		s.beat(0, "PostgreSQL: no answer")
	})
}

func TestKeptConnectionStaysIfNoOtherCanBeOpened(t *testing.T) {
	withPool(t, 4, func(s *fakeServer) {
		s.db.SetConnMaxLifetime(time.Minute)
		s.refuses.Store(true)
		time.Sleep(time.Hour)
		s.beat(0, "")
	})
}

// failOver breaks the connection of the member. From then on, opening one takes delay.
func (s *fakeServer) failOver(delay time.Duration) {
	s.delay.Store(int64(delay))
	s.beat(time.Hour, "PostgreSQL: no answer")
	synctest.Wait()
}

func TestSlowConnectionOutlivesItsHeartbeat(t *testing.T) {
	for _, c := range []struct{ size, idle int }{{0, 2}, {0, 0}, {1, 1}, {2, 2}, {4, 0}} {
		for _, delay := range []time.Duration{11 * time.Second, 127 * time.Second} {
			withPool(t, c.size, func(s *fakeServer) {
				s.db.SetMaxIdleConns(c.idle)
				s.failOver(delay)
				for began := time.Now(); s.d.run(s.t.Context(), s.d.beats, &statement{args: []any{int64(0)}}) != nil; {
					if time.Since(began) > delay+10*time.Second {
						s.t.Fatalf("%+v: no heartbeat, although a connection takes %v", c, delay)
					}
				}
				for range 30 { // beyond a renewal of the kept connection
					time.Sleep(time.Second)
					s.beat(0, "")
				}
			})
		}
	}
}

func TestHangingConnectionsDelayNoOther(t *testing.T) {
	withPool(t, 0, func(s *fakeServer) {
		s.failOver(time.Hour)
		for range 10 {
			s.beat(0, "PostgreSQL: no answer")
		}
		if synctest.Wait(); s.dialing.Load() != maxLateDials {
			s.t.Errorf("%d attempts continue, want %d", s.dialing.Load(), maxLateDials)
		}
		s.delay.Store(0) // the name leads to another host now
		s.beat(0, "")
		time.Sleep(maxDialTime)
		s.wantInUse(1) // the kept connection
	})
}
