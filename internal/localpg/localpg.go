// Package localpg starts a throw-away PostgreSQL server from the installed binaries, for demos and tests.
//
// The server listens on 127.0.0.1, requires no password and does not fsync, so store nothing of value in it. PostgreSQL
// refuses to run as root, so root starts it as the user "postgres" or "nobody". On Linux and FreeBSD it exits with the
// process that started it, even if that process is killed.
package localpg

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// A Server is a PostgreSQL server with its data. Only Addr and URL are safe for concurrent use.
type Server struct {
	bin    string // the directory of the PostgreSQL binaries
	dir    string // holds the data and the log
	port   int
	owner  owner
	exited chan struct{} // closed when the process exits; nil while the server is stopped
}

// Start makes an empty database in a new directory below dir, and returns once it accepts connections. The temporary
// directory of the system is used if dir is "", or if the user that the server runs as cannot reach it. The server
// outlives ctx.
//
// If PostgreSQL is not installed, the error wraps exec.ErrNotFound.
func Start(ctx context.Context, dir string) (*Server, error) {
	bin, err := find()
	if err != nil {
		return nil, err
	}
	return create(ctx, bin, dir, "initdb", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync")
}

// Replica starts a read-only standby of s on another port. Transactions that s commits while the replica is stopped are
// lost if the replica then takes over.
func (s *Server) Replica(ctx context.Context) (*Server, error) {
	return create(ctx, s.bin, filepath.Dir(s.dir), "pg_basebackup", "--dbname="+s.URL(), "--write-recovery-conf", "--checkpoint=fast",
		"--no-sync")
}

// create runs tool to initialize a new data directory, and starts a server on it.
func create(ctx context.Context, bin, parent, tool string, args ...string) (*Server, error) {
	owner, err := findOwner()
	if err != nil {
		return nil, err
	}
	dir, err := owner.makeDir(parent)
	if err != nil {
		return nil, fmt.Errorf("localpg: make a directory for the database: %w", err)
	}

	s := &Server{bin: bin, dir: dir, owner: owner}
	if err := s.run(ctx, tool, args...); err != nil {
		return nil, errors.Join(err, s.Close())
	}

	for range 5 { // another process may take the port before the server does
		s.port = freePort()
		if err = s.Resume(ctx); err == nil {
			return s, nil
		}
	}
	return nil, errors.Join(err, s.Close())
}

// freePort returns an unused port below the ephemeral range, so that no outgoing connection takes it while the server
// is stopped.
func freePort() (port int) {
	for range 100 {
		port = 20000 + rand.IntN(12000)
		if l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
			freeport.Release(l)
			break
		}
	}
	return port
}

// Addr returns the host and port of the server.
func (s *Server) Addr() string { return "127.0.0.1:" + strconv.Itoa(s.port) }

// URL returns the connection URL of the database "postgres", for its superuser. The URL already has a query, so append
// further options with "&".
func (s *Server) URL() string { return "postgres://postgres@" + s.Addr() + "/postgres?sslmode=disable" }

// Resume starts a stopped server again, with the same data and port, and returns once it accepts connections.
func (s *Server) Resume(ctx context.Context) error { return s.start(ctx) }

// TakeOver performs a failover: it stops the replica s and then primary, and promotes s on the port that primary had.
func (s *Server) TakeOver(ctx context.Context, primary *Server) error {
	if err := errors.Join(s.Stop(), primary.Stop()); err != nil {
		return err
	}
	s.port = primary.port
	if err := s.start(ctx, "primary_conninfo="); err != nil {
		return err
	}
	return s.Promote(ctx)
}

// Promote makes the replica s a primary, on its own port.
func (s *Server) Promote(ctx context.Context) error { return s.run(ctx, "pg_ctl", "promote", "--wait") }

// Tool returns the path of a PostgreSQL binary, such as pg_dump, of the same version as the server.
func (s *Server) Tool(name string) string { return filepath.Join(s.bin, name) }

// start starts PostgreSQL with the extra settings, unless it is running, and waits until it accepts connections.
func (s *Server) start(ctx context.Context, settings ...string) error {
	if s.exited != nil {
		return nil // the server is running, because s.exited is nil while it is stopped
	}

	logName := filepath.Join(s.dir, "log")
	log, err := os.Create(logName)
	if err != nil {
		return fmt.Errorf("localpg: %w", err)
	}
	defer log.Close()

	settings = append(settings,
		"listen_addresses=127.0.0.1", "port="+strconv.Itoa(s.port), "unix_socket_directories=",
		"fsync=off", "full_page_writes=off", "shared_buffers=32MB", "max_connections=400")
	cmd := s.command(context.WithoutCancel(ctx), "postgres", "-D", s.data())
	for _, setting := range settings {
		cmd.Args = append(cmd.Args, "-c", setting)
	}
	cmd.Stdout = log
	cmd.Stderr = log

	exited, err := startOnOwnThread(cmd)
	if err != nil {
		return fmt.Errorf("localpg: start PostgreSQL: %w", err)
	}

	// Poll until the server is ready, its process exits, or ctx is done.
	for !s.ready(cmd.Process.Pid) {
		select {
		case <-exited:
			text, _ := os.ReadFile(logName)
			return fmt.Errorf("localpg: PostgreSQL ended while it started: %s", strings.TrimSpace(string(text)))
		default:
		}
		if err := wait.For(ctx, 10*time.Millisecond); err != nil {
			_ = cmd.Process.Kill() // it may already have exited
			<-exited
			return fmt.Errorf("localpg: wait for PostgreSQL to start: %w", err)
		}
	}
	s.exited = exited // marks the server as running
	return nil
}

// startOnOwnThread starts cmd, and returns a channel that is closed when its process has exited. Linux sends the
// parent-death signal when the starting thread exits, so that thread is kept alive until then.
func startOnOwnThread(cmd *exec.Cmd) (chan struct{}, error) {
	started := make(chan error)
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // the log is more informative than the exit status
		}
	}()
	return exited, <-started
}

// ready reports whether the server process pid accepts connections. Like pg_ctl, it reads the lock file.
func (s *Server) ready(pid int) bool {
	text, _ := os.ReadFile(filepath.Join(s.data(), "postmaster.pid"))
	lines := strings.Split(string(text), "\n")
	return len(lines) > 7 && strings.TrimSpace(lines[0]) == strconv.Itoa(pid) && strings.TrimSpace(lines[7]) == "ready"
}

// Stop closes all connections and stops the server, but keeps the data. It does nothing if the server is stopped.
func (s *Server) Stop() error { return s.stop("fast") }

// Close stops the server and removes its data.
func (s *Server) Close() error { return errors.Join(s.stop("immediate"), os.RemoveAll(s.dir)) }

// stop shuts PostgreSQL down in the given pg_ctl mode, and waits up to a minute for it to exit.
func (s *Server) stop(mode string) error {
	if s.exited == nil {
		return nil
	}
	ctx, cancel := wait.Within(context.Background(), time.Minute)
	defer cancel()
	err := s.run(ctx, "pg_ctl", "stop", "--no-wait", "--mode="+mode) // fails if the server has already exited
	select {
	case <-s.exited:
		s.exited = nil
		return nil
	case <-ctx.Done():
		return fmt.Errorf("localpg: stop PostgreSQL in %s: %w", s.dir, errors.Join(err, context.Cause(ctx)))
	}
}

func (s *Server) data() string { return filepath.Join(s.dir, "data") }

// run runs one of PostgreSQL's tools on the data directory.
func (s *Server) run(ctx context.Context, tool string, args ...string) error {
	if out, err := s.command(ctx, tool, append(args, "--pgdata="+s.data())...).CombinedOutput(); err != nil {
		return fmt.Errorf("localpg: %s: %w: %s", tool, errors.Join(context.Cause(ctx), err), strings.TrimSpace(string(out)))
	}
	return nil
}

func (s *Server) command(ctx context.Context, tool string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(s.bin, tool), args...)
	cmd.Dir = s.dir
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "PG") { // such settings are meant for the user's own database
			cmd.Env = append(cmd.Env, entry)
		}
	}
	cmd.Env = append(cmd.Env, "LC_ALL=C") // on macOS the server does not start without a valid locale
	s.owner.apply(cmd)
	return cmd
}
