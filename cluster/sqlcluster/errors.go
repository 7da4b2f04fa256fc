package sqlcluster

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
)

// The codes of PostgreSQL's errors that matter here.
const (
	protocolViolation    = "08P01"
	duplicateKey         = "23505"
	readOnly             = "25006"
	noStatement          = "26000"
	noSchema             = "3F000"
	serializationFailure = "40001"
	deadlock             = "40P01"
	noPrivilege          = "42501"
	duplicateObject      = "42710"
	noTable              = "42P01"
	duplicateStatement   = "42P05"
	duplicateSchema      = "42P06"
	duplicateTable       = "42P07"
	tooManyConnections   = "53300"

	accessClass   = "42" // includes undefined objects and missing privileges
	shutdownClass = "57P"
)

var (
	errStandby = errors.New("the database is a standby, whose rows may be stale: connect to the primary")
	errRaced   = errors.New("another process is creating the tables")
)

// An exhaustedError reports that a statement timed out while the application held every connection of the pool.
type exhaustedError struct {
	size  int
	cause error
}

func (e *exhaustedError) Error() string {
	return fmt.Sprintf("the connection pool is exhausted: the application holds every connection (MaxOpenConns is "+
		"%d); look for open transactions and slow queries, and give sqlcluster.New a *sql.DB of its own; if this "+
		"release leaks connections, run on each machine: upgrade put-back", e.size)
}

func (e *exhaustedError) Unwrap() error { return e.cause }

// PoolExhausted marks the error for the engine, which raises an alarm.
func (*exhaustedError) PoolExhausted() {}

// sqlState returns the code of an error that the server has sent, and "" for any other.
func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}

// isBroken reports whether err means that the connection was lost.
func isBroken(err error) bool {
	if errors.Is(err, driver.ErrBadConn) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return true
	}
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return true
	}
	return strings.HasPrefix(sqlState(err), shutdownClass)
}

// isNotPrimary reports whether err means that the session is read-only or leads to a standby.
func isNotPrimary(err error) bool {
	return errors.Is(err, errStandby) || sqlState(err) == readOnly
}

// suggestsMissingTables reports whether err may mean that the tables or the fleet's rows do not exist yet.
func suggestsMissingTables(err error) bool {
	if errors.Is(err, sql.ErrNoRows) || errors.Is(err, errRaced) {
		return true
	}
	code := sqlState(err)
	return code == noTable || code == noSchema
}

// explain adds advice for the operator to known errors, and returns others unchanged.
func (d *database) explain(err error) error {
	switch code := sqlState(err); {
	case code == noPrivilege:
		return fmt.Errorf("%w; to use the tables, the role needs GRANT USAGE ON SCHEMA %[2]s TO <role>; "+
			"GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[2]s TO <role>", err, quote(d.schema))
	case code == readOnly:
		return fmt.Errorf("%w; the database is a standby or read-only: connect to the primary", err)
	case code == duplicateStatement, code == noStatement, code == protocolViolation && strings.Contains(err.Error(), "prepared statement"):
		return fmt.Errorf("%w; behind a pooler in transaction mode, add default_query_exec_mode=exec (pgx) or "+
			"binary_parameters=yes (lib/pq) to the URL of the database", err)
	}
	return err
}
