package sqlcluster

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// A database runs the statements of one Fleet.
type database struct {
	pool    *pool
	fleet   string
	schema  string
	invalid error // what is wrong with the arguments of New

	expected atomic.Bool // the fleet is known to have existed, so its tables and rows are not created again

	beats lane // for polls and membership changes
	work  lane // for the record and the archives
}

// A lane serializes statements, so that they use at most one connection of the pool.
type lane struct {
	taken chan struct{}
	limit time.Duration // timeout of a statement, including its wait for the lane and its retries
}

// newDatabase returns the executor of a fleet's SQL statements. It has two queues (lanes), each running one statement
// at a time, so that other work cannot delay heartbeats. Invalid arguments are reported by every statement.
func newDatabase(db *sql.DB, c Config) *database {
	d := &database{
		pool:    newPool(db),
		fleet:   c.Name,
		schema:  c.Schema,
		invalid: c.check(),
		beats:   lane{taken: make(chan struct{}, 1), limit: 5 * time.Second},
		work:    lane{taken: make(chan struct{}, 1), limit: 15 * time.Second},
	}
	if db == nil {
		d.invalid = fmt.Errorf("New was given a nil *sql.DB: %w", fs.ErrInvalid)
	}
	return d
}

// A statement is idempotent SQL that yields one row.
//
// Its text is appended to withHere, and selects from the CTE named here. "@" stands for the schema and table prefix, $1
// is the name of the fleet, and args begin at $2. After an error, the statement may still be running, so do not modify
// args or read into.
type statement struct {
	text string
	args []any
	into []any

	// rows replaces into for a statement with several rows. It is called at the first row of each attempt.
	rows func(*sql.Rows) error

	repeated bool // set if a connection broke, so that an earlier attempt may have taken effect
}

// withHere begins every statement. It defines a CTE named here, which has the fleet's counters, or no row if the
// database is unusable.
const withHere = `WITH here AS (
	SELECT f.rev, f.tag, f.leader, f.leaves, h.rev AS record_rev, h.tag AS record_tag FROM @fleets f, @heads h
	WHERE f.fleet = $1 AND h.fleet = $1 AND NOT pg_is_in_recovery()
		AND (SELECT max(needs) FROM @version) <= ` + schemaVersion + ` AND ` + hasKeys + `)`

// run executes the SQL statement s in the lane l. A lane is a queue with a time limit. It runs one statement at a time,
// and so uses at most one connection.
//
// run returns as soon as ctx is done or the limit expires, but s may continue. The lane stays occupied until the driver
// returns.
func (d *database) run(ctx context.Context, l lane, s *statement) error {
	if err := errors.Join(d.invalid, context.Cause(ctx)); err != nil {
		return err
	}

	// Drivers cancel a statement by discarding its connection, so only the time limit cancels s, and ctx does not.
	limit, cancel := wait.Within(context.WithoutCancel(ctx), l.limit)

	// Wait for the lane.
	select {
	case l.taken <- struct{}{}:
	case <-limit.Done():
		cancel()
		return d.limitError(limit)
	case <-ctx.Done():
		cancel()
		return d.callerError(ctx)
	}

	// Run s in the background, to return on time even if the driver misses the deadline, as lib/pq does when packets
	// are dropped.
	done := make(chan error, 1)
	go func() {
		defer cancel()
		err := d.runWithRetries(limit, s)
		if err != nil && limit.Err() != nil {
			err = d.limitError(limit)
		}
		<-l.taken // frees the lane
		done <- err
	}()
	return d.awaitStatement(ctx, limit, done)
}

// awaitStatement returns the result that a running statement sends to done, or an error once ctx is done or limit
// expires. The statement's goroutine cancels limit after that send, so a cancelled limit means that the result is
// ready.
func (d *database) awaitStatement(ctx, limit context.Context, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return d.callerError(ctx)
	case <-limit.Done():
		if errors.Is(limit.Err(), context.Canceled) {
			return <-done
		}
		return d.limitError(limit)
	}
}

// limitError returns the error for a statement that has exceeded limit, the time limit of its lane.
func (d *database) limitError(limit context.Context) error {
	if err := d.pool.exhausted(context.Cause(limit)); err != nil {
		return err
	}
	return fmt.Errorf("PostgreSQL: %w", context.Cause(limit))
}

// callerError returns the error for a statement whose caller's ctx is done. Only a timeout is blamed on the pool.
func (d *database) callerError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Cause(ctx)
	}
	if err := d.pool.exhausted(context.Cause(ctx)); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// runWithRetries executes s, and retries after transient failures. It checks or creates the tables only after a failure
// that they could explain, so startup costs nothing extra if they exist.
func (d *database) runWithRetries(ctx context.Context, s *statement) error {
	reconnectsLeft := d.reconnectAllowance()
	const maxSchemaChecks = 5
	schemaChecks := 0 // once this is positive, every attempt first checks or creates the tables
	for try := 0; ; try++ {
		conn, err := d.pool.get(ctx)
		if err != nil {
			return err
		}
		withCheck := schemaChecks > 0
		err = d.attempt(ctx, conn, s, withCheck)
		if err == nil || ctx.Err() != nil {
			return err
		}

		switch {
		case isInterference(err): // a concurrent transaction got in the way, so a later attempt may succeed
			delay := jitter(backoff.Delay(try, time.Millisecond, 64*time.Millisecond))
			if wait.For(ctx, delay) != nil {
				return err
			}

		case suggestsMissingTables(err), !withCheck && isAccessFailure(err):
			// Missing tables can also cause an access failure, so such a failure is final only after a check.
			schemaChecks++ // makes the next attempt check the tables
			if schemaChecks > maxSchemaChecks {
				return fmt.Errorf("the tables in schema %s keep changing, or hide their rows from the role: %w",
					quote(d.schema), err)
			}

		case isNotPrimary(err): // the connection leads to a standby, and a new one may reach the primary
			reconnectsLeft--

		case isBroken(err):
			s.repeated = true // the statement may have taken effect before the connection broke
			reconnectsLeft--

		default:
			return d.explain(err)
		}

		if reconnectsLeft < 0 {
			return d.explain(err)
		}
	}
}

// reconnectAllowance returns how often a statement may be retried on another connection. After a restart or failover of
// the server, each idle or reserved connection fails once, so that many retries are allowed, and one more.
func (d *database) reconnectAllowance() int {
	return d.pool.db.Stats().Idle + len(d.pool.kept) + 1
}

// isInterference reports whether a statement has failed only because of a concurrent transaction.
func isInterference(err error) bool {
	code := sqlState(err)
	return code == serializationFailure || code == deadlock
}

// isAccessFailure reports whether err is an access error, such as a missing privilege. Missing tables could explain
// such an error, so it is final only once they have been checked.
func isAccessFailure(err error) bool {
	return strings.HasPrefix(sqlState(err), accessClass)
}

// attempt runs s once on conn, and releases conn. If checkSchema is set, it first checks or creates the tables.
func (d *database) attempt(ctx context.Context, conn *sql.Conn, s *statement, checkSchema bool) error {
	running, cancel := d.pool.extend(ctx) // may briefly outlast ctx, to save a connection that cannot be replaced
	defer cancel()

	var err error
	if checkSchema {
		err = d.prepare(running, conn)
	}
	if err == nil {
		err = d.query(running, conn, s)
	}

	if err == nil {
		// The fleet exists, so from now on missing tables mean data loss, and must not be recreated.
		d.expected.Store(true)
	}
	d.releaseAfter(running, conn, err)
	return err
}

// releaseAfter returns conn to the pool after a statement that ran with ctx has ended with err, which may be nil. The
// pool keeps conn only if it is still usable.
func (d *database) releaseAfter(ctx context.Context, conn *sql.Conn, err error) {
	if err != nil && isNotPrimary(err) {
		// After a failover, conn may still lead to the former primary. End its session, so that no pool lends it again.
		endSession(ctx, conn)
		d.pool.put(conn, false)
		return
	}
	usable := leavesConnectionIntact(err) && ctx.Err() == nil // drivers close the connection of a cancelled statement
	d.pool.put(conn, usable)
}

// leavesConnectionIntact reports whether a connection still works after a statement that ended with err. That is so
// after success, and after a failure that the server itself has reported.
func leavesConnectionIntact(err error) bool {
	if err == nil {
		return true
	}
	serverAnswered := sqlState(err) != "" || errors.Is(err, sql.ErrNoRows)
	return serverAnswered && !isBroken(err)
}

// query runs s once on conn, and scans its result. It prepends the WITH clause that all statements share, and passes
// the fleet's name as $1.
func (d *database) query(ctx context.Context, conn *sql.Conn, s *statement) error {
	text := d.expand(withHere + s.text)
	args := append([]any{d.fleet}, s.args...)
	if s.rows == nil {
		return conn.QueryRowContext(ctx, text, args...).Scan(s.into...)
	}
	rows, err := conn.QueryContext(ctx, text, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	if !rows.Next() {
		return cmp.Or(rows.Err(), sql.ErrNoRows)
	}
	return cmp.Or(s.rows(rows), rows.Err())
}

// expand replaces each "@" in text with the schema and table prefix.
func (d *database) expand(text string) string {
	return strings.ReplaceAll(text, "@", quote(d.schema)+"."+tablePrefix)
}

func quote(identifier string) string { return `"` + strings.ReplaceAll(identifier, `"`, `""`) + `"` }

// jitter returns a random duration between d/2 and d, so that conflicting processes retry at different times.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }
