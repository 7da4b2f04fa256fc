package upgradecmd

import (
	"context"
	"errors"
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
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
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
	if r.err == nil {
		return r.local && (r.status.ProgramPath == "" || r.status.ProgramPath == path)
	}
	var no *api.Refusal
	return r.local && errors.As(r.err, &no) && no.Kind != api.Unavailable
}

// mayReplaceAccepted returns an error unless a forced local rollback may replace a binary that has passed its
// post-upgrade trial. That is meant only for a server that hangs or is down. It refuses if the server responds, if it
// listens but its API could not be reached, or if the cluster committed the upgrade while this member was down.
func (s *session) mayReplaceAccepted(ctx context.Context, p *putback.Plan) error {
	if !p.Runs() && !s.inCluster(p) {
		return nil
	}
	s.reporter.Doing("asking whether the server answers")
	ask, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	stop := fmt.Sprintf("stop the server (process %d), and repeat this command", p.Server)
	var unasked error
	for hangs := false; ; {
		for _, r := range s.askEndpoints(ask) {
			switch run := r.status.Run; {
			case run != nil && run.CommittedAt != nil && run.To == p.From:
				return &putback.Obstacle{Reason: putback.Committed,
					Why: "the version was committed" + screen.ByWhom(run.CommittedBy) + " at " + term.Stamp(*run.CommittedAt)}
			case r.answers(p.Program) && situation.EngineStalled(&r.status): // no run could roll it back
				hangs = true
			case r.answers(p.Program) && p.Runs():
				return &api.Refusal{Kind: api.Conflict, Reason: reasons.ServerAnswers,
					Message: term.Clean(p.From) + " has passed its trial, and the server responds",
					Remedy:  "if it keeps crashing, " + stop + "; otherwise use a normal rollback:  " + s.tree.hint(s.cmd, "rollback")}
			case r.local && r.silent:
				hangs = true
			case r.err != nil && (unasked == nil || ask.Err() == nil):
				unasked = r.err
			}
		}
		if p.Runs() && wait.For(ask, answerTime/20) == nil {
			continue // it may be starting
		}
		if ctx.Err() != nil || hangs || !p.Listens() {
			return context.Cause(ctx)
		}
		break
	}
	why := "no endpoint leads to it"
	if unasked != nil {
		why = unasked.Error()
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.ServerNotAsked,
		Message: term.Clean(p.From) + " has passed its trial, and the server is listening, but its API could not be reached: " + why,
		Remedy:  "run this command where the other commands reach that server, or name it with --endpoint URL; if it hangs, " + stop}
}

// awaitAnswer waits for the server to respond after the local rollback p, and reports whether it did so in time. Its
// API may be unreachable from here, so unless a request to it hangs, it is enough that the server has acknowledged the
// rollback in its journal file.
func (s *session) awaitAnswer(ctx context.Context, p *putback.Plan) bool {
	s.reporter.Doing("waiting until " + term.Clean(p.To) + " answers")
	for end := time.Now().Add(p.StartLimit()); time.Now().Before(end); {
		acknowledged := p.Acknowledged()
		ask, cancel := context.WithTimeout(ctx, answerTime)
		replies := s.askEndpoints(ask)
		cancel()
		switch {
		case slices.ContainsFunc(replies, func(r endpointReply) bool { return r.answers(p.Program) }):
			return true
		case acknowledged && !slices.ContainsFunc(replies, func(r endpointReply) bool { return r.local && r.silent }):
			return true
		case wait.For(ctx, answerTime/50) != nil:
			return false
		}
	}
	return false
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
		one.Retries = -1
		one.Silent = nil
		all.Go(func() { replies[i] = askEndpoint(ctx, one) })
	}
	all.Wait()
	return replies
}

// askEndpoint requests the status from one endpoint, and records whether it is on this machine and whether it hung.
func askEndpoint(ctx context.Context, config httpapi.ClientConfig) (r endpointReply) {
	c, err := httpapi.NewClient(config)
	if err != nil {
		return endpointReply{err: err}
	}
	var local atomic.Bool
	began := time.Now()
	r.status, r.err = c.Status(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectStart: func(network, address string) { local.Store(onThisMachine(network, address)) },
		GotConn: func(got httptrace.GotConnInfo) {
			local.Store(onThisMachine(got.Conn.RemoteAddr().Network(), got.Conn.RemoteAddr().String()))
		},
	}))
	r.local = local.Load()
	r.silent = r.err != nil && time.Since(began) > answerTime/5
	return r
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
