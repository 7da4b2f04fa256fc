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
		pool: newPool(db), fleet: c.Name, schema: c.Schema, invalid: c.check(),
		beats: lane{make(chan struct{}, 1), 5 * time.Second},
		work:  lane{make(chan struct{}, 1), 15 * time.Second},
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

// run executes the SQL statement s, within the time limit of l. A lane such as l is a queue that runs one statement at
// a time, and so uses at most one connection.
//
// If ctx is done, run returns but s continues, because drivers cancel a statement by discarding its connection. run
// also returns on time if the driver misses the deadline, as lib/pq does when packets are dropped. The lane stays
// occupied until the driver returns.
func (d *database) run(ctx context.Context, l lane, s *statement) error {
	if err := errors.Join(d.invalid, context.Cause(ctx)); err != nil {
		return err
	}
	limit, cancel := wait.Within(context.WithoutCancel(ctx), l.limit)
	late := func() error {
		return cmp.Or(d.pool.exhausted(context.Cause(limit)), fmt.Errorf("PostgreSQL: %w", context.Cause(limit)))
	}
	abandoned := func() error {
		if errors.Is(ctx.Err(), context.Canceled) {
			return context.Cause(ctx)
		}
		return cmp.Or(d.pool.exhausted(context.Cause(ctx)), context.Cause(ctx))
	}
	select {
	case l.taken <- struct{}{}:
	case <-limit.Done():
		cancel()
		return late()
	case <-ctx.Done():
		cancel()
		return abandoned()
	}
	done := make(chan error, 1)
	go func() {
		defer cancel()
		err := d.runWithRetries(limit, s)
		if err != nil && limit.Err() != nil {
			err = late()
		}
		<-l.taken
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return abandoned()
	case <-limit.Done():
		if errors.Is(limit.Err(), context.Canceled) {
			return <-done
		}
		return late()
	}
}

// runWithRetries executes s, and retries after transient failures. It checks or creates the tables only after a failure
// that they could explain, so startup costs nothing extra if they exist.
func (d *database) runWithRetries(ctx context.Context, s *statement) error {
	// Each connection that was idle or kept while the server restarted or failed over fails once.
	spare := d.pool.db.Stats().Idle + len(d.pool.kept) + 1
	// suspect is set once an error suggests that tables or rows are missing.
	suspect := false
	schemaChecks := 0
	for try := 0; ; try++ {
		conn, err := d.pool.get(ctx)
		if err != nil {
			return err
		}
		running, cancel := d.pool.extend(ctx)
		if suspect {
			err = d.prepare(running, conn)
		}
		if err == nil {
			err = d.query(running, conn, s)
		}
		code := sqlState(err)
		notPrimary := errors.Is(err, errStandby) || code == readOnly
		if notPrimary { // after a failover the pool may hold connections to the former primary
			endSession(running, conn)
		} else if err == nil {
			// The fleet exists, so from now on missing tables mean data loss, and must not be recreated.
			d.expected.Store(true)
		}
		answered := err == nil || code != "" || errors.Is(err, sql.ErrNoRows)
		d.pool.put(conn, answered && !notPrimary && !isBroken(err) && running.Err() == nil)
		cancel()
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case code == serializationFailure || code == deadlock:
			if wait.For(ctx, jitter(backoff.Delay(try, time.Millisecond, 64*time.Millisecond))) != nil {
				return err
			}
		case errors.Is(err, sql.ErrNoRows) || errors.Is(err, errRaced) || code == noTable || code == noSchema,
			!suspect && strings.HasPrefix(code, accessClass):
			if suspect, schemaChecks = true, schemaChecks+1; schemaChecks > 5 {
				return fmt.Errorf("the tables in schema %s keep changing, or hide their rows from the role: %w", quote(d.schema), err)
			}
		case notPrimary || isBroken(err):
			s.repeated = s.repeated || !notPrimary
			if spare--; spare < 0 {
				return d.explain(err)
			}
		default:
			return d.explain(err)
		}
	}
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
