package upgradecmd

import (
	"context"
	"errors"
	"io"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/liveness"
)

// A localServer is a server on this machine. [liveness.Server] implements it.
type localServer interface {
	HasProcess() bool
	Restarter(context.Context) string
	Output(context.Context) []string
	Close()
}

// livenessPoll is how often a command looks for the processes of a local server.
const livenessPoll = time.Second

// errServerDown is the cause with which a livenessCheck cancels a command.
var errServerDown = errors.New("the server is down")

// A livenessCheck ends a command whose local server is down for good, wherever that command is waiting. It does so by
// cancelling the command's context.
type livenessCheck struct {
	s      *session
	ctx    context.Context
	cancel context.CancelCauseFunc

	overSocket atomic.Bool // the command has connected to a Unix socket, so its server is on this machine
	responded  atomic.Bool // a server has responded since the last poll
	exited     atomic.Bool // a poll since the server's last response has found no process

	once    sync.Once
	polling sync.WaitGroup

	// These fields may be read after stop.
	status api.Status // the server's first status
	output []string   // its last output, if it is down
}

// newLivenessCheck returns a check for the session s, and the context with which the command must send its requests.
// The caller must stop the check.
func newLivenessCheck(ctx context.Context, s *session) (*livenessCheck, context.Context) {
	c := &livenessCheck{s: s}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	return c, httptrace.WithClientTrace(c.ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) {
			if addr := info.Conn.RemoteAddr(); addr != nil && addr.Network() == "unix" {
				c.overSocket.Store(true)
			}
		},
		GotFirstResponseByte: func() { c.responded.Store(true) },
	})
}

// begin starts to poll the server that has just reported status, if it is local. Only the first call counts.
func (c *livenessCheck) begin(status *api.Status) {
	c.once.Do(func() {
		server := c.find(status)
		if server == nil {
			return
		}

		c.status = *status
		c.polling.Go(func() {
			defer server.Close()
			if c.awaitDown(server) {
				c.output = server.Output(c.ctx)
				c.cancel(errServerDown)
			}
		})
	})
}

// find returns the server that has reported status, or nil if it is remote or its processes are not visible.
func (c *livenessCheck) find(status *api.Status) localServer {
	if c.s.localServer != nil {
		return c.s.localServer
	}
	if !c.overSocket.Load() || status.ProgramPath == "" {
		return nil
	}
	if server := liveness.Find(c.ctx, status.ProgramPath, c.s.Name); server != nil {
		return server
	}
	return nil
}

// awaitDown polls server, and returns true once it is down for good. It returns false if the command ends first.
func (c *livenessCheck) awaitDown(server localServer) bool {
	var absence serverAbsence
	explained := false // the operator has been told why the command still waits
	for wait.For(c.ctx, livenessPoll) == nil {
		// A response since the last poll proves that there is a process, even if it cannot be found.
		responded := c.responded.Swap(false)
		if responded {
			c.exited.Store(false)
			explained = false
		}
		if responded || server.HasProcess() {
			absence = serverAbsence{}
			continue
		}

		// The server has no process. Look for a restarter: a supervisor or script that may start one.
		c.exited.Store(true)
		restarter := server.Restarter(c.ctx)
		absence.addPoll(restarter)
		if absence.withoutRestarter > limits.ServerDownAfter { // for too long, nothing could start the server
			return true
		}

		// If the process has been gone for too long, only the restarter keeps the command waiting. Say so once.
		if restarter != "" && absence.withoutProcess > limits.ServerDownAfter && !explained {
			c.explainWait(restarter, server.Output(c.ctx))
			explained = true
		}
	}
	return false
}

// A serverAbsence measures how long a server has had no process. It adds up polls rather than elapsed time, because a
// suspended command has observed nothing.
type serverAbsence struct {
	withoutProcess   time.Duration
	withoutRestarter time.Duration // the most recent part of withoutProcess, in which nothing could start a process
}

// addPoll records a poll that has found no process. restarter is the supervisor or script that may start one, or "".
// A restarter resets withoutRestarter, because the polls may miss a short-lived process that it starts.
func (a *serverAbsence) addPoll(restarter string) {
	a.withoutProcess += livenessPoll
	if restarter == "" {
		a.withoutRestarter += livenessPoll
	} else {
		a.withoutRestarter = 0
	}
}

// explainWait prints why the command still waits for a server without a process, and that server's last output.
func (c *livenessCheck) explainWait(restarter string, output []string) {
	lines := restartAwaitedLines(c.s.errView(0), restarter, output)
	c.s.reporter.Aside(func() { _, _ = io.WriteString(c.s.err, strings.Join(lines, "\n")+"\n") })
}

// sawExit reports whether the server has lost its last process, and has not responded since. The command should then
// wait for the server or for this check, whose verdict is more exact than a time limit. c may be nil.
func (c *livenessCheck) sawExit() bool { return c != nil && c.exited.Load() }

// stop ends the check. It reports whether the check has cancelled the command.
func (c *livenessCheck) stop() (serverDown bool) {
	c.cancel(nil)
	c.polling.Wait()
	return errors.Is(context.Cause(c.ctx), errServerDown)
}
