package httpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

const shutdownTimeout = 10 * time.Second

// errShutDown is why the server ends if the application has called Shutdown or Close.
var errShutDown = errors.New("httpserver: the server was shut down")

// running is what a Server has while it serves.
type running struct {
	s        *Server
	engine   *upgrade.Orchestrator
	public   *http.Server
	accept   func() error   // serves public
	commands *commandSocket // nil with NoSocket
}

// run serves until asked is done, or public has ended. It calls begun once clients are let in.
func (r running) run(asked context.Context, begun func() error) error {
	ctx, cancel := context.WithCancelCause(asked)
	var keeper sync.WaitGroup
	defer keeper.Wait()
	defer cancel(nil)
	shutDown := make(chan struct{})
	go func() {
		err := r.accept()
		if !errors.Is(err, http.ErrServerClosed) {
			cancel(fmt.Errorf("httpserver: serve: %w", err))
			return
		}
		close(shutDown)
		cancel(r.afterShutdown(ctx))
	}()
	if r.commands != nil {
		keeper.Go(func() { r.commands.serve(ctx) })
	}
	if err := r.s.Sockets.Ready(); err != nil {
		r.s.Upgrade.Logger.Warn("the service manager was not told that the server serves", "error", err)
	}
	if err := begun(); err != nil {
		cancel(err)
	}
	if err := r.engine.Run(ctx); err != nil {
		return err
	}
	var failed []error
	if why := context.Cause(ctx); asked.Err() == nil && why != errShutDown {
		failed = append(failed, why)
	}
	last, stop := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(r.s.ShutdownTimeout, shutdownTimeout))
	defer stop()
	select {
	case <-shutDown: // the application waits for its requests as long as it likes, and its hooks run once
	default:
		failed = append(failed, r.shutdown(last, r.public))
	}
	if keeper.Wait(); r.commands != nil {
		failed = append(failed, r.shutdown(last, r.commands.Server))
	}
	return errors.Join(failed...)
}

// afterShutdown returns why the server ends, now that public was shut down. If that is a part
// of a restart, it returns only when the restart is called off: nobody would serve then.
func (r running) afterShutdown(ctx context.Context) error {
	calledOff := r.s.restarts.calledOff()
	if calledOff == nil {
		return errShutDown
	}
	select {
	case <-calledOff:
	case <-ctx.Done():
	}
	return errors.New("httpserver: the server was shut down for a restart that did not take place; start it again, " +
		"and call Shutdown in Upgrade.Stop, not before")
}

func (r running) shutdown(ctx context.Context, srv *http.Server) error {
	err := srv.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		r.s.Upgrade.Logger.Warn("requests did not end in time, and are cut off", "after", cmp.Or(r.s.ShutdownTimeout, shutdownTimeout))
		return srv.Close()
	}
	return err
}
