package pgtest

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// shared is the server of all tests that do not stop it. It is nil if PostgreSQL is not installed.
var shared *localpg.Server

// admin is a pool on shared, for looking at the tables and for fleets whose connections do not matter.
var admin *sql.DB

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(32)
	if err := run(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(m *testing.M) (err error) {
	if shared, err = localpg.Start(context.Background(), ""); err == nil {
		defer shared.Close()
		if admin, err = sql.Open("pgx", shared.URL()); err != nil {
			return err
		}
		defer admin.Close()
		admin.SetMaxIdleConns(32) // no MaxOpenConns: each of the many members keeps a connection
	} else if !errors.Is(err, exec.ErrNotFound) {
		return err
	}
	m.Run()
	return nil
}

// begin is the first line of a test.
func begin(t *testing.T) {
	t.Helper()
	hosttest.Needs(t, shared != nil, "PostgreSQL")
	t.Parallel()
}

// eachDriver runs a test with both drivers.
func eachDriver(t *testing.T, test func(t *testing.T, driver string)) {
	begin(t)
	for name, driver := range map[string]string{"pgx": "pgx", "pq": "postgres"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, driver)
		})
	}
}

func open(t *testing.T, driver, url string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, url)
	must(t, err)
	db.SetMaxIdleConns(10)
	t.Cleanup(func() { db.Close() })
	return db
}

func urlOf(user, addr string) string {
	return "postgres://" + user + "@" + addr + "/postgres?sslmode=disable"
}

// bouncer starts a PgBouncer in transaction mode in front of the shared server, and returns its address. It uses its
// server connections round-robin, so that no client keeps a session by chance.
func bouncer(t *testing.T, connections int) string { return bouncerAs(t, "postgres", connections) }

// bouncerAs is bouncer with the role as which it logs in.
func bouncerAs(t *testing.T, role string, connections int) string {
	t.Helper()
	binary, err := exec.LookPath("pgbouncer")
	if err != nil {
		binary, err = exec.LookPath("/usr/sbin/pgbouncer")
	}
	hosttest.Needs(t, err == nil, "PgBouncer")
	l := proctest.Listen(t)
	addr := l.Addr().String()
	host, port, _ := net.SplitHostPort(addr)
	_, serverPort, _ := net.SplitHostPort(shared.Addr())
	dir := t.TempDir()
	hosttest.WriteFile(t, dir, "pgbouncer.ini", fmt.Sprintf(`[databases]
postgres = host=127.0.0.1 port=%s user=%s
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = %d
max_client_conn = 300
server_round_robin = 1
ignore_startup_parameters = extra_float_digits
`, serverPort, role, host, port, connections))
	cmd := exec.Command(binary, "--quiet", filepath.Join(dir, "pgbouncer.ini"))
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--user=nobody")
	}
	cmd.Stderr = os.Stderr
	freeport.Release(l)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	until(t, func() error {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return addr
}

// A wire is a TCP proxy to the shared server that can simulate network faults.
type wire struct {
	addr string

	mu     sync.Mutex
	to     string
	cut    bool
	silent chan struct{} // while it is not nil, bytes wait for it to be closed
	conns  []net.Conn
}

func newWire(t *testing.T) *wire {
	l := proctest.Listen(t)
	w := &wire{addr: l.Addr().String(), to: shared.Addr()}
	t.Cleanup(func() { w.setCut(true) })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			w.connect(client)
		}
	}()
	return w
}

func (w *wire) connect(client net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut {
		client.Close()
		return
	}
	server, err := net.Dial("tcp", w.to)
	if err != nil {
		client.Close()
		return
	}
	w.conns = append(w.conns, client, server)
	go w.carry(client, server)
	go w.carry(server, client)
}

func (w *wire) carry(from, to net.Conn) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		w.mu.Lock()
		silent := w.silent
		w.mu.Unlock()
		if silent != nil {
			<-silent
		}
		if _, failed := to.Write(buffer[:n]); err != nil || failed != nil {
			return
		}
	}
}

// lead directs new connections to another server.
func (w *wire) lead(to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.to = to
}

// setCut ends all connections and refuses new ones, or accepts them again.
func (w *wire) setCut(cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut = cut
	if cut {
		for _, c := range w.conns {
			c.Close()
		}
		w.conns = nil
	}
}

// silence holds all bytes back, and ends no connection, until resume is called.
func (w *wire) silence() (resume func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.silent = make(chan struct{})
	return sync.OnceFunc(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		close(w.silent)
		w.silent = nil
	})
}
