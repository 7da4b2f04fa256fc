package upgradecmd

import (
	"context"
	"fmt"
	"net"
	"net/http/httptrace"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// answerTime is how long put-back waits for a server that has passed its trial before treating it as hung.
const answerTime = 5 * time.Second

// An endpointReply is the result of a status request to one endpoint.
type endpointReply struct {
	local  bool // the endpoint is on this machine
	silent bool // the request hung and then failed
	status api.Status
	err    error
}

// answers reports whether the reply, even if it is a refusal, came from the local server whose binary is at path.
func (r endpointReply) answers(path string) bool {
	if !r.local {
		return false
	}
	if r.err == nil {
		return r.status.ProgramPath == "" || r.status.ProgramPath == path
	}
	refusal := asRefusal(r.err)
	return refusal != nil && refusal.Kind != api.Unavailable
}

// hangsLocally reports whether the request went to this machine, and hung there.
func (r endpointReply) hangsLocally() bool { return r.local && r.silent }

// mayReplaceAccepted returns an error unless the forced local rollback in plan may replace a binary that has passed its
// post-upgrade trial. Such a rollback is meant only for a server that hangs or is down.
func (s *session) mayReplaceAccepted(ctx context.Context, plan *putback.Plan) error {
	// If a standalone server is down, there is nobody to ask.
	if !plan.Runs() && !s.inCluster(plan) {
		return nil
	}

	s.reporter.Doing("asking whether the server answers")
	var inquiry serverInquiry
	if err := s.inquire(ctx, plan, &inquiry); err != nil {
		return err
	}

	// No working server has answered. Allow the rollback if the server hangs, is down, or has no listening socket.
	if ctx.Err() != nil || inquiry.hangs || !plan.Listens() {
		return context.Cause(ctx) // nil unless the command was interrupted
	}
	// The server listens, and may be healthy at an address that this command does not know.
	return serverNotAskedRefusal(plan, inquiry.requestErr)
}

// A serverInquiry holds what the endpoints have revealed about a local server that has not answered properly.
type serverInquiry struct {
	hangs      bool
	requestErr error // the most useful error of a request, if any has failed
}

// inquire asks the endpoints about the local server for up to answerTime. It returns a refusal as soon as a reply
// forbids the local rollback plan, and records the other replies in inquiry.
func (s *session) inquire(ctx context.Context, plan *putback.Plan, inquiry *serverInquiry) error {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()

	for {
		for _, reply := range s.askEndpoints(ctx) {
			if err := s.judgeReply(ctx, plan, reply, inquiry); err != nil {
				return err
			}
		}

		// A running server may be starting, so keep asking until the time is up.
		if !plan.Runs() || wait.For(ctx, answerTime/20) != nil {
			return nil
		}
	}
}

// judgeReply returns a refusal if reply forbids the local rollback plan. Otherwise it returns nil, and records in
// inquiry whether the server hangs or the request has failed. ctx is the context of the request.
func (s *session) judgeReply(ctx context.Context, plan *putback.Plan, reply endpointReply,
	inquiry *serverInquiry) error {
	// The cluster may have committed the upgrade while this member was down.
	if run := reply.status.Run; run != nil && run.CommittedAt != nil && run.To == plan.From {
		return &putback.Obstacle{Reason: putback.Committed, Why: committedText(run)}
	}

	localServerAnswers := reply.answers(plan.Program)
	switch {
	case localServerAnswers && situation.EngineStalled(&reply.status):
		inquiry.hangs = true // without its control loop, the server cannot do a normal rollback
	case localServerAnswers && plan.Runs(): // the process that the plan would stop is alive, and responds
		return s.serverAnswersRefusal(plan)
	case reply.hangsLocally():
		inquiry.hangs = true
	case reply.err != nil:
		// Keep the latest error. Once ctx has ended, an error comes from its time limit, so it replaces no other.
		if inquiry.requestErr == nil || ctx.Err() == nil {
			inquiry.requestErr = reply.err
		}
	}
	return nil
}

// serverAnswersRefusal refuses the local rollback plan, because the server responds and can do a normal rollback.
func (s *session) serverAnswersRefusal(plan *putback.Plan) error {
	return &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.ServerAnswers,
		Message: term.Clean(plan.From) + " has passed its trial, and the server responds",
		Remedy: "if it keeps crashing, " + stopServerAdvice(plan) + "; otherwise use a normal rollback:  " +
			s.tree.hint(s.cmd, "rollback"),
	}
}

// serverNotAskedRefusal refuses the local rollback plan, because the server listens but its API could not be reached.
// requestErr is nil if no request has failed.
func serverNotAskedRefusal(plan *putback.Plan, requestErr error) error {
	why := "no endpoint leads to it"
	if requestErr != nil {
		why = requestErr.Error()
	}
	return &api.Refusal{
		Kind:   api.Conflict,
		Reason: reasons.ServerNotAsked,
		Message: term.Clean(plan.From) + " has passed its trial, and the server is listening, " +
			"but its API could not be reached: " + why,
		Remedy: "run this command where the other commands reach that server, or name it with --endpoint URL; " +
			"if it hangs, " + stopServerAdvice(plan),
	}
}

// stopServerAdvice returns the way past a refusal of the local rollback plan.
func stopServerAdvice(plan *putback.Plan) string {
	return fmt.Sprintf("stop the server (process %d), and repeat this command", plan.Server)
}

// awaitAnswer waits for the server to respond after the local rollback plan, and reports whether it did so in time.
func (s *session) awaitAnswer(ctx context.Context, plan *putback.Plan) bool {
	s.reporter.Doing("waiting until " + term.Clean(plan.To) + " answers")

	deadline := time.Now().Add(plan.StartLimit())
	for time.Now().Before(deadline) {
		// Read the server's journal file first, so that the requests test a server that has already acknowledged.
		acknowledged := plan.Acknowledged()
		askCtx, cancel := context.WithTimeout(ctx, answerTime)
		replies := s.askEndpoints(askCtx)
		cancel()

		if anyAnswers(replies, plan.Program) {
			return true
		}
		// The API may be unreachable from here, so the acknowledgement counts too. A hanging request overrules it.
		if acknowledged && !slices.ContainsFunc(replies, endpointReply.hangsLocally) {
			return true
		}

		if wait.For(ctx, answerTime/50) != nil {
			return false
		}
	}
	return false
}

// anyAnswers reports whether one of replies came from the local server whose binary is at path.
func anyAnswers(replies []endpointReply, path string) bool {
	return slices.ContainsFunc(replies, func(r endpointReply) bool { return r.answers(path) })
}

// askEndpoints requests the status from all endpoints concurrently. Failover is disabled, so that another member cannot
// respond for one that hangs.
func (s *session) askEndpoints(ctx context.Context) []endpointReply {
	if len(s.endpoints) == 0 {
		return nil
	}
	config, err := s.clientConfig(ctx, s.options, Target{Endpoints: s.endpoints})
	if err != nil {
		return []endpointReply{{err: err}}
	}

	replies := make([]endpointReply, len(config.Servers))
	var all sync.WaitGroup
	for i, server := range config.Servers {
		one := config
		one.Servers = []string{server}
		one.OnlyServers = true
		one.Retries = -1 // no retries
		one.Silent = nil // no notice about a slow server
		all.Go(func() { replies[i] = askEndpoint(ctx, one) })
	}
	all.Wait()
	return replies
}

// askEndpoint requests the status from one endpoint, and records whether it is on this machine and whether it hung.
func askEndpoint(ctx context.Context, config httpapi.ClientConfig) endpointReply {
	c, err := httpapi.NewClient(config)
	if err != nil {
		return endpointReply{err: err}
	}

	var local atomic.Bool
	trace := traceLocality(&local)

	began := time.Now()
	status, err := c.Status(httptrace.WithClientTrace(ctx, trace))
	return endpointReply{
		local:  local.Load(),
		silent: err != nil && time.Since(began) > answerTime/5, // a quick failure is not a hang
		status: status,
		err:    err,
	}
}

// traceLocality returns a trace that stores in local whether a request goes to this machine. It does so at the start of
// a connection too, because a request may never connect.
func traceLocality(local *atomic.Bool) *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		ConnectStart: func(network, address string) { local.Store(onThisMachine(network, address)) },
		GotConn: func(got httptrace.GotConnInfo) {
			remote := got.Conn.RemoteAddr()
			local.Store(onThisMachine(remote.Network(), remote.String()))
		},
	}
}

// onThisMachine reports whether a connection to address stays on this machine.
func onThisMachine(network, address string) bool {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return strings.HasPrefix(network, "unix")
	}
	ip := net.IP(to.Addr().AsSlice())
	own, _ := net.InterfaceAddrs()
	return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, ok := a.(*net.IPNet)
		return ok && prefix.IP.Equal(ip)
	})
}
