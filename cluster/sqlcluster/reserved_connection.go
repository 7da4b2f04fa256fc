package sqlcluster

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

const (
	minPoolToKeep = 4                // the smallest MaxOpenConns of which a member keeps a connection
	leaveTime     = time.Second      // how long the connection is kept after the member has ended, for Leave
	dialTime      = time.Second      // how long a statement waits for a new connection before it takes the kept one
	renewEvery    = 30 * time.Second // how often the kept connection is exchanged
	maxOverrun    = 30 * time.Second // how long a statement may run past its deadline to save its connection

	// A connection attempt may outlive its statement, since a driver tries the hosts of a URL one after the other.
	// Linux gives up on a dead host after 127 seconds.
	maxDialTime  = 5 * time.Minute
	maxLateDials = 2
)

// A pool lends connections of the application's *sql.DB to statements, and keeps one between them.
type pool struct {
	db   *sql.DB
	kept chan *sql.Conn // holds the kept connection while no statement uses it
	busy atomic.Int32   // statements that use or dial a connection, and late attempts
	late chan struct{}  // has an element for each attempt that has outlived its statement

	mu      sync.Mutex // held while sending to kept
	member  bool
	renewed time.Time
}

// newPool returns a pool that borrows connections from the application's db, and can reserve one between statements.
func newPool(db *sql.DB) *pool {
	return &pool{db: db, kept: make(chan *sql.Conn, 1), late: make(chan struct{}, maxLateDials)}
}

// keepUntil lets p reserve a database connection between statements, so that heartbeats continue if the application
// takes all others. The reservation ends shortly after ctx is done, which leaves time to leave the fleet.
func (p *pool) keepUntil(ctx context.Context) {
	p.setMember(true)
	context.AfterFunc(ctx, func() { time.AfterFunc(leaveTime, func() { p.setMember(false) }) })
}

// setMember sets whether this process is a fleet member, which may reserve a connection for its heartbeats. It returns
// any connection that is reserved now to the *sql.DB.
func (p *pool) setMember(member bool) {
	p.mu.Lock()
	p.member = member
	p.renewed = time.Now()
	p.mu.Unlock()
	select {
	case conn := <-p.kept:
		conn.Close()
	default:
	}
}

// keeps reports whether to reserve a connection between statements, so that heartbeats need not wait for one. The
// caller holds p.mu.
func (p *pool) keeps() bool {
	if !p.member {
		return false
	}
	// An unlimited pool needs the reservation too, because the database has a limit of its own.
	maxOpen := p.db.Stats().MaxOpenConnections
	return maxOpen == 0 || maxOpen >= minPoolToKeep // a smaller pool cannot spare one
}

// full reports whether a request for a connection would have to wait.
func (p *pool) full() bool {
	s := p.db.Stats()
	return s.MaxOpenConnections > 0 && s.InUse >= s.MaxOpenConnections
}

// closed reports whether the *sql.DB is closed, which does not affect connections that are in use.
func (p *pool) closed() bool {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, err := p.db.Conn(ctx) // checks for Close, then the context, and only then looks for a connection
	return !errors.Is(err, context.Canceled)
}

// get returns a database connection, which the caller must pass to put. It prefers the connection that p has reserved,
// and otherwise waits for the application's *sql.DB. p.busy counts the returned connection until put.
func (p *pool) get(ctx context.Context) (conn *sql.Conn, err error) {
	select {
	case conn = <-p.kept: // the reserved connection is free
		if !p.closed() {
			p.busy.Add(1)
			return p.renew(ctx, conn), nil // renew occasionally replaces the connection
		}
		conn.Close() // the application has closed its *sql.DB, so asking that for a connection will fail
	default:
	}
	return p.awaitAny(ctx)
}

// awaitAny waits for a connection from the *sql.DB, or for another statement to release the reserved one. A *sql.DB
// that is not full gets a head start. p.busy counts the returned connection until put.
func (p *pool) awaitAny(ctx context.Context) (*sql.Conn, error) {
	var headStart time.Duration
	if !p.full() {
		headStart = dialTime
		p.busy.Add(1) // counts the attempt to dial while it lasts
		defer p.busy.Add(-1)
	}

	conn, err := p.await(ctx, headStart)
	if sqlState(err) == tooManyConnections {
		conn, err = p.awaitReserved(ctx, err)
	}
	if err == nil {
		p.busy.Add(1)
	}
	return conn, err
}

// awaitReserved waits briefly for another statement to release the reserved connection, after the database has refused
// a new one. It returns that refusal if none does.
func (p *pool) awaitReserved(ctx context.Context, refusal error) (*sql.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	select {
	case conn := <-p.kept:
		return conn, nil
	case <-ctx.Done():
		return nil, refusal
	}
}

// renew returns the reserved connection kept or, from time to time, a replacement, since database/sql applies
// ConnMaxLifetime only to connections that are returned. It gets the new one first: otherwise a burst of requests could
// take both.
func (p *pool) renew(ctx context.Context, kept *sql.Conn) *sql.Conn {
	p.mu.Lock()
	due := time.Since(p.renewed) >= renewEvery && !p.full()
	if due {
		p.renewed = time.Now()
	}
	p.mu.Unlock()
	if !due {
		return kept
	}

	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	conn, err := p.db.Conn(ctx)
	if err != nil {
		return kept
	}
	kept.Close()
	return conn
}

// await returns a connection from the *sql.DB or the reserved connection, whichever is available first. It waits for
// the reserved one only after delay.
func (p *pool) await(ctx context.Context, delay time.Duration) (*sql.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)

	// A goroutine waits for another statement to release the reserved connection, and then cancels the dial.
	var reserved *sql.Conn
	var waitingForReserved sync.WaitGroup
	waitingForReserved.Go(func() {
		if wait.For(ctx, delay) != nil {
			return
		}
		select {
		case reserved = <-p.kept:
			cancel()
		case <-ctx.Done():
		}
	})

	// Meanwhile, ask the *sql.DB. Then stop the goroutine, and wait until it can no longer set reserved.
	dialed, err := p.dial(ctx)
	cancel()
	waitingForReserved.Wait()

	if reserved == nil {
		return dialed, err
	}
	if err == nil {
		dialed.Close() // both attempts have succeeded, and only the reserved connection is needed
	}
	return reserved, nil
}

// dial gets a connection from the *sql.DB. If it has to open a new one, that attempt may outlive ctx, so that a later
// statement can use the connection.
func (p *pool) dial(ctx context.Context) (*sql.Conn, error) {
	if p.db.Stats().Idle > 0 || p.full() {
		// No new connection is needed or allowed, so db.Conn will reuse one or wait for one. It must obey ctx, since
		// a driver may hang while it pings an idle connection to a dead host.
		return p.db.Conn(ctx)
	}

	// Open a new connection. Each statement makes its own attempt, which may succeed while an earlier one hangs.
	attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxDialTime)
	done := make(chan dialResult, 1)
	go func() {
		defer cancel()
		conn, err := p.db.Conn(attempt)
		done <- dialResult{conn: conn, err: err}
	}()
	select {
	case result := <-done:
		return result.conn, result.err
	case <-ctx.Done():
		return p.leaveDial(ctx, done, cancel)
	}
}

// leaveDial handles a dial that is still running although ctx is done. done gets the dial's result, and cancel aborts
// it. The dial continues in the background if p.late, which limits the number of such dials, has a free slot.
// Otherwise leaveDial aborts it, and returns its result, which may still be a connection.
func (p *pool) leaveDial(ctx context.Context, done chan dialResult, cancel context.CancelFunc) (*sql.Conn, error) {
	select {
	case p.late <- struct{}{}:
		p.busy.Add(1)
		go p.finishLateDial(done)
		return nil, ctx.Err()
	default:
		cancel()
		result := <-done
		return result.conn, result.err
	}
}

// A dialResult is the outcome of an attempt to open a connection.
type dialResult struct {
	conn *sql.Conn
	err  error
}

// finishLateDial waits for an attempt that has outlived its statement, and leaves the connection to a later one. The
// caller has counted the attempt in p.late and p.busy.
func (p *pool) finishLateDial(done <-chan dialResult) {
	defer func() { <-p.late }()
	result := <-done
	if result.err != nil {
		p.busy.Add(-1)
		return
	}
	p.put(result.conn, true)
}

// endSession closes a read-only session. Closing conn is not enough: a pool behind the *sql.DB, such as pgxpool or
// PgBouncer, would lend the same session again. The condition spares another session that a pooler may choose.
func endSession(ctx context.Context, conn *sql.Conn) {
	_, err := conn.ExecContext(ctx, `SELECT pg_catalog.pg_terminate_backend(pg_catalog.pg_backend_pid())
		WHERE pg_catalog.current_setting('transaction_read_only') = 'on'`)
	if sqlState(err) == noPrivilege {
		_, _ = conn.ExecContext(ctx, "BEGIN") // both pools discard a session that is left in a transaction
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn })
}

// put releases conn after a statement. If conn is usable, and p should reserve a connection for heartbeats but has
// none, p keeps it. Otherwise it returns to the application's *sql.DB.
func (p *pool) put(conn *sql.Conn, usable bool) {
	defer p.busy.Add(-1)
	p.mu.Lock()
	keep := usable && p.keeps() && len(p.kept) == 0
	if keep {
		p.kept <- conn
	}
	p.mu.Unlock()
	if !keep {
		conn.Close()
	}
}

// extend returns a context for a statement that may outlast ctx by up to maxOverrun. Drivers close the connection of a
// cancelled statement, so the cancellation is delayed for as long as heartbeats could get no other connection.
func (p *pool) extend(ctx context.Context) (context.Context, context.CancelFunc) {
	extended, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		defer cancel()
		p.awaitOtherConnection(extended)
	})
	return extended, func() {
		stop()
		cancel()
	}
}

// awaitOtherConnection waits while heartbeats could get no connection, but at most for maxOverrun or until ctx is done.
func (p *pool) awaitOtherConnection(ctx context.Context) {
	deadline := time.Now().Add(maxOverrun)
	for p.heartbeatsLackConnection() && time.Now().Before(deadline) {
		if wait.For(ctx, 100*time.Millisecond) != nil {
			return
		}
	}
}

// heartbeatsLackConnection reports whether p is to reserve a connection for heartbeats, but no reserved connection is
// free, and the *sql.DB has none left.
func (p *pool) heartbeatsLackConnection() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.keeps() && len(p.kept) == 0 && p.full()
}

// exhausted diagnoses the timeout cause. If the application holds every database connection and this package has none,
// it returns an error that says so. Otherwise it returns nil.
func (p *pool) exhausted(cause error) error {
	if !p.full() || p.busy.Load() > 0 || len(p.kept) > 0 {
		return nil
	}
	return &exhaustedError{size: p.db.Stats().MaxOpenConnections, cause: cause}
}
