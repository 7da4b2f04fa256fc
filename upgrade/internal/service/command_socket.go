package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// socketName is the name of the command socket in the upgrade directory. Access to that directory, which only its owner
// and root have, is the only authorization.
const socketName = "socket"

// maxSocket is how long the address of a socket may be: 107 bytes on Linux, 103 on the BSDs.
const maxSocket = 103

// socketCheck is how often the server checks that its socket is still there.
const socketCheck = 5 * time.Second

// A commandSocket serves the commands of local operators. Its failures are logged, and never stop the server.
type commandSocket struct {
	*http.Server
	config   *Config
	restarts *restarts
	dir      string
	quiet    bool // upgrades are disabled, and the reason is already logged

	early   bool          // it accepts before the server serves: see status_while_starting.go
	serving chan struct{} // requests are held until it is closed

	listener net.Listener // nil while there is none
	file     fs.FileInfo
	ended    chan struct{} // closed when listener accepts no more
	failure  string        // the last error that was logged
}

// commandSocket creates the HTTP server for local commands, which grants every permission. It does not listen yet.
// If early is set, it holds requests until serve is called.
func (s *Service) commandSocket(config *Config, o *upgrade.Orchestrator, dir string, early bool) (*commandSocket, error) {
	serving := make(chan struct{})
	if !early {
		close(serving)
	}

	api, err := httpapi.New(httpapi.Config{
		Upgrader:  startingUpgrader{o, serving},
		Authorize: func(*http.Request, httpapi.Right) error { return nil },
		Principal: func(r *http.Request) string { return cmp.Or(r.Header.Get(operatorHeader), "local") },
		Draining:  config.control().Draining,
		Logger:    config.Upgrade.Logger,
	})
	if err != nil {
		return nil, err
	}
	srv := &http.Server{Handler: traffic.Internal{Handler: holdUntil(serving, api)}, ReadHeaderTimeout: 5 * time.Second}
	c := &commandSocket{Server: srv, config: config, restarts: &s.restarts, dir: dir, early: early, serving: serving}
	return c, config.Sockets.Attach(c.Server)
}

// A pausable is a listener of restart.Sockets, which can temporarily accept while a drain has paused it.
type pausable interface{ AcceptMeanwhile() (end func()) }

// slowStop is how long the Stop hook may run before the command socket accepts again.
const slowStop = time.Second

// answerDuring wraps stop, which stops the application, so that the command socket accepts again if that takes longer
// than slowStop. The drain has paused that socket, so operators could otherwise not query a server that is slow to stop.
func (r *running) answerDuring(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		stopping, stopReturned := context.WithCancel(context.Background())
		var answering sync.WaitGroup
		defer answering.Wait()
		defer stopReturned()

		answering.Go(func() { r.acceptIfSlow(stopping) })
		return stop(ctx)
	}
}

// acceptIfSlow waits for slowStop, and then lets the command socket accept until ctx is done.
func (r *running) acceptIfSlow(ctx context.Context) {
	if wait.For(ctx, slowStop) != nil || r.commands == nil {
		return
	}
	listener, ok := r.commands.listener.(pausable)
	if !ok {
		return
	}

	pause := listener.AcceptMeanwhile()
	defer pause()
	<-ctx.Done()
}

// serve accepts commands until ctx is done. It recreates the socket whenever that disappears, because cleaners of old
// files also remove sockets.
func (c *commandSocket) serve(ctx context.Context) {
	if c.early {
		close(c.serving)
	} else {
		c.accept()
	}

	for wait.Tick(ctx, socketCheck) == nil {
		if c.restarts.inProgress() || c.works() {
			continue
		}
		c.listen(ctx)
		if c.listener != nil {
			c.config.Upgrade.Logger.Info("recreated the socket for the operator's commands", "socket", c.path())
			c.accept()
		}
	}
}

func (c *commandSocket) path() string { return filepath.Join(c.dir, socketName) }

// accept serves the current listener, if any, in a goroutine.
func (c *commandSocket) accept() {
	if l := c.listener; l != nil {
		ended := make(chan struct{})
		c.ended = ended
		go func() {
			defer close(ended)
			c.Serve(l)
		}()
	}
}

// works reports whether the listener still accepts, and its socket file is still in place.
func (c *commandSocket) works() bool {
	select {
	case <-c.ended:
		return false
	default:
	}
	now, err := os.Stat(c.path())
	return err == nil && c.listener != nil && os.SameFile(now, c.file)
}

// listen closes the current listener and binds the command socket again. It logs a failure, unless the previous attempt
// failed in the same way.
func (c *commandSocket) listen(ctx context.Context) {
	if c.listener != nil {
		c.listener.Close()
	}

	var err error
	c.listener, err = c.bind(ctx)
	if err != nil {
		c.logFailure(ctx, err)
		return
	}

	if l, ok := c.listener.(interface{ MarkForCommands() }); ok {
		l.MarkForCommands()
	}
	durable.Disown(c.path())
	c.file, _ = os.Stat(c.path())
	c.failure = ""
	c.config.recordDir(c.dir)
}

// logFailure logs why the socket could not be bound, unless that is known or the server is shutting down.
func (c *commandSocket) logFailure(ctx context.Context, err error) {
	repeated := err.Error() == c.failure
	if repeated || c.quiet || ctx.Err() != nil {
		return
	}

	c.failure = err.Error()
	c.config.Upgrade.Logger.Warn(
		"no socket for the operator's commands: the server is serving, but they cannot reach it",
		"socket", c.path(), "error", err)
}

// bind creates the upgrade directory if necessary, and listens on the command socket in it.
func (c *commandSocket) bind(ctx context.Context) (net.Listener, error) {
	if err := c.config.makeDir(c.dir); err != nil {
		return nil, err
	}

	listen := c.config.Sockets.Listen
	if c.early {
		listen = c.config.Sockets.ListenPeers // it does not wait until the server is ready
	}
	l, err := viaShortPath(c.path(), func(addr string) (net.Listener, error) { return listen(ctx, "unix", addr) })
	var op *net.OpError
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, errors.New("another server or another file uses that path; give each server a directory of its own")
	case errors.As(err, &op): // omit the address, which may differ at each attempt
		return nil, fmt.Errorf("%w; check that the server can write there, on a file system that supports sockets", op.Err)
	}
	return l, err
}

func dialSocket(ctx context.Context, path string) (net.Conn, error) {
	return viaShortPath(path, func(addr string) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", addr) })
}

// viaShortPath calls use with an address for the socket at path. If path is too long for one,
// the address leads through a link that exists only during the call.
func viaShortPath[T any](path string, use func(addr string) (T, error)) (T, error) {
	if len(path) <= maxSocket {
		return use(path)
	}

	var zero T
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return zero, err
	}

	// Use the first temporary directory that has a short path, and allows a link.
	for _, parent := range []string{os.TempDir(), "/tmp", "/dev/shm"} {
		temp, err := os.MkdirTemp(parent, "") // private, so that other users cannot change the link
		if err != nil {
			continue
		}
		defer os.Remove(temp)

		link := filepath.Join(temp, "d")
		addr := filepath.Join(link, filepath.Base(path))
		if len(addr) > maxSocket {
			continue
		}
		if err := os.Symlink(dir, link); err != nil {
			continue
		}
		defer os.Remove(link)
		return use(addr)
	}

	return zero, fmt.Errorf("the socket path has %d bytes, the system limit is %d, and no link to it "+
		"can be created in a temporary directory: use a shorter Dir than %s", len(path), maxSocket, dir)
}
