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

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// socketName is that of the socket in Dir at which the operator's commands find the
// server. Who can enter Dir is let in: its user, and root.
const socketName = "socket"

// maxSocket is how long the address of a socket may be: 107 bytes on Linux, 103 on the BSDs.
const maxSocket = 103

// socketCheck is how often the server checks that its socket is still there.
const socketCheck = 5 * time.Second

// A commandSocket serves the commands of operators at this machine. Trouble with it is
// logged, and never ends the server.
type commandSocket struct {
	*http.Server
	config   *Config
	restarts *restarts
	dir      string
	quiet    bool // upgrades are disabled, and the log already says why

	listener net.Listener // nil while there is none
	file     fs.FileInfo
	ended    chan struct{} // closed when listener accepts no more
	failure  string        // that was logged last
}

func (s *Service) commandSocket(config *Config, o *upgrade.Orchestrator, dir string) (*commandSocket, error) {
	api, err := httpapi.New(httpapi.Config{
		Upgrader:  o,
		Authorize: func(*http.Request, httpapi.Right) error { return nil },
		Principal: func(r *http.Request) string { return cmp.Or(r.Header.Get(operatorHeader), "local") },
		Draining:  config.Sockets.Draining,
		Logger:    config.Upgrade.Logger,
	})
	if err != nil {
		return nil, err
	}
	srv := &http.Server{Handler: api, ReadHeaderTimeout: 5 * time.Second}
	c := &commandSocket{Server: srv, config: config, restarts: &s.restarts, dir: dir}
	return c, config.Sockets.Attach(c.Server)
}

// A pausable is a listener of restart.Sockets.
type pausable interface{ AcceptMeanwhile() (end func()) }

// slowStop is how long commands wait for the application's Stop, as other clients do.
const slowStop = time.Second

// answerDuringStop makes the socket accept commands again while the Stop of u is slow.
func (r *running) answerDuringStop(u *upgrade.Config) {
	stop := u.Stop
	if stop == nil {
		return
	}
	u.Stop = func(ctx context.Context) error {
		quick, returned := context.WithCancel(context.Background())
		var answering sync.WaitGroup
		defer answering.Wait()
		defer returned()
		answering.Go(func() {
			if wait.For(quick, slowStop) != nil || r.commands == nil {
				return
			}
			if l, ok := r.commands.listener.(pausable); ok {
				defer l.AcceptMeanwhile()()
				<-quick.Done()
			}
		})
		return stop(ctx)
	}
}

// serve accepts commands until ctx is done. It makes the socket again whenever that is gone:
// cleaners of old files remove sockets too.
func (c *commandSocket) serve(ctx context.Context) {
	c.accept()
	for wait.For(ctx, socketCheck) == nil {
		if c.restarts.inProgress() || c.works() {
			continue
		}
		if c.listen(ctx); c.listener != nil {
			c.config.Upgrade.Logger.Info("recreated the socket for the operator's commands", "socket", c.path())
			c.accept()
		}
	}
}

func (c *commandSocket) path() string { return filepath.Join(c.dir, socketName) }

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

func (c *commandSocket) works() bool {
	select {
	case <-c.ended:
		return false
	default:
	}
	now, err := os.Stat(c.path())
	return err == nil && c.listener != nil && os.SameFile(now, c.file)
}

// listen replaces the listener, or logs why there is none.
func (c *commandSocket) listen(ctx context.Context) {
	if c.listener != nil {
		c.listener.Close()
	}
	var err error
	if c.listener, err = c.bind(ctx); err == nil {
		c.file, _ = os.Stat(c.path())
		c.failure = ""
	} else if err.Error() != c.failure && ctx.Err() == nil && !c.quiet {
		c.failure = err.Error()
		c.config.Upgrade.Logger.Warn("no socket for the operator's commands: the server is serving, but they cannot reach it",
			"socket", c.path(), "error", err)
	}
}

func (c *commandSocket) bind(ctx context.Context) (net.Listener, error) {
	if err := c.config.makeDir(c.dir); err != nil {
		return nil, err
	}
	l, err := viaShortPath(c.path(), func(addr string) (net.Listener, error) { return c.config.Sockets.Listen(ctx, "unix", addr) })
	var op *net.OpError
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, errors.New("another server or another file uses that path; give each server a directory of its own")
	case errors.As(err, &op): // without the address, which may be another at each try
		return nil, fmt.Errorf("%w; check that the server can write there, on a file system that supports sockets", op.Err)
	}
	return l, err
}

func dialSocket(ctx context.Context, path string) (net.Conn, error) {
	return viaShortPath(path, func(addr string) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", addr) })
}

// viaShortPath calls use with an address for the socket at path. If path is too long for one,
// the address leads through a link that exists only during the call.
func viaShortPath[T any](path string, use func(addr string) (T, error)) (v T, err error) {
	if len(path) <= maxSocket {
		return use(path)
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return v, err
	}
	for _, parent := range []string{os.TempDir(), "/tmp", "/dev/shm"} {
		temp, err := os.MkdirTemp(parent, "") // nobody else can change the link in it
		if err != nil {
			continue
		}
		defer os.Remove(temp)
		link := filepath.Join(temp, "d")
		if addr := filepath.Join(link, filepath.Base(path)); len(addr) <= maxSocket && os.Symlink(dir, link) == nil {
			defer os.Remove(link)
			return use(addr)
		}
	}
	return v, fmt.Errorf("the socket path has %d bytes, the system limit is %d, and no link to it "+
		"can be created in a temporary directory: use a shorter Dir than %s", len(path), maxSocket, dir)
}
