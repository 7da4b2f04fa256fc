package pgtest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"sync"
	"testing"

	"github.com/lib/pq"
)

// A spy is a pool on the shared server that counts what passes, and can interfere.
type spy struct {
	driver.Connector
	db *sql.DB

	mu          sync.Mutex
	connections int
	statements  []string
	received    int                                        // bytes of values
	intercept   func(text string, send func() error) error // nil to send all
}

func newSpy(t *testing.T) *spy {
	connector, err := pq.NewConnector(shared.URL())
	must(t, err)
	s := &spy{Connector: connector}
	s.db = sql.OpenDB(s)
	s.db.SetMaxIdleConns(10)
	t.Cleanup(func() { s.db.Close() })
	return s
}

// Parts of the statements that tests interfere with.
const (
	swapping = "found AS"
	entering = "entered AS"
	polling  = "'Duty'"
)

// once intercepts the next statement that contains part. around decides when it is sent, and which error it returns.
func (s *spy) once(part string, around func(send func() error) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var first sync.Once
	s.intercept = func(text string, send func() error) error {
		f := func(send func() error) error { return send() }
		if strings.Contains(text, part) {
			first.Do(func() { f = around })
		}
		return f(send)
	}
}

// hold keeps the next statement with that part back until release is called. arrived is closed when it has come.
func (s *spy) hold(t *testing.T, part string) (arrived chan struct{}, release func()) {
	arrived, released := make(chan struct{}), make(chan struct{})
	s.once(part, func(send func() error) error {
		close(arrived)
		<-released
		return send()
	})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return arrived, release
}

// take returns the statements and the number of received bytes since the last call.
func (s *spy) take() (statements []string, received int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	statements, received = s.statements, s.received
	s.statements, s.received = nil, 0
	return statements, received
}

func (s *spy) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := s.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connections++
	return spyConn{conn, s}, nil
}

func (s *spy) pass(text string, send func() error) error {
	s.mu.Lock()
	s.statements = append(s.statements, text)
	intercept := s.intercept
	s.mu.Unlock()
	if intercept == nil {
		return send()
	}
	return intercept(text, send)
}

type spyConn struct {
	driver.Conn
	spy *spy
}

func (c spyConn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (result driver.Result, err error) {
	err = c.spy.pass(text, func() (err error) {
		result, err = c.Conn.(driver.ExecerContext).ExecContext(ctx, text, args)
		return err
	})
	return result, err
}

// QueryContext reads the answer ahead, so that the statement has committed when send returns.
func (c spyConn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	var answer spyRows
	err := c.spy.pass(text, func() error {
		rows, err := c.Conn.(driver.QueryerContext).QueryContext(ctx, text, args)
		if err != nil {
			return err
		}
		answer = spyRows{columns: rows.Columns()}
		for {
			row := make([]driver.Value, len(answer.columns))
			answer.err = rows.Next(row)
			if answer.err != nil {
				return rows.Close()
			}
			answer.rows = append(answer.rows, c.spy.receive(row))
		}
	})
	return &answer, err
}

// receive counts the bytes of row, and returns it without references to the driver's buffer.
func (s *spy) receive(row []driver.Value) []driver.Value {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, value := range row {
		switch value := value.(type) {
		case string:
			s.received += len(value)
		case []byte:
			s.received += len(value)
			row[i] = append([]byte{}, value...)
		}
	}
	return row
}

// spyRows are an answer that was read ahead. err follows its rows.
type spyRows struct {
	columns []string
	rows    [][]driver.Value
	err     error
}

func (r *spyRows) Columns() []string { return r.columns }
func (r *spyRows) Close() error      { return nil }

func (r *spyRows) Next(into []driver.Value) error {
	if len(r.rows) == 0 {
		return r.err
	}
	copy(into, r.rows[0])
	r.rows = r.rows[1:]
	return nil
}
