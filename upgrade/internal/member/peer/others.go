package peer

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// askTimeout limits the time for fetching the reports of all other members.
const askTimeout = 2 * time.Second

// A Logger logs a message with alternating keys and values.
type Logger interface {
	Debug(msg string, args ...any)
}

// Others sends requests to all other members of the cluster. It is safe for concurrent use.
type Others struct {
	self   string
	client Client
	relay  Relay // nil unless members cannot reach each other
	log    Logger
	leader atomic.Pointer[leader] // the last observed leader; may be nil

	tlsFiles ownTLSFiles
}

// NewOthers returns the Others of the member self. relay may be nil.
func NewOthers(self string, client Client, relay Relay, log Logger) *Others {
	return &Others{self: self, client: client, relay: relay, log: log}
}

// HasClient reports whether this member has an HTTP client for direct requests to other members.
func (o *Others) HasClient() bool { return o.client.HTTP != nil }

// each calls ask concurrently for every member except this one, with its index in members, and waits for all calls.
func (o *Others) each(members []cluster.Member, ask func(i int, m cluster.Member)) {
	var all sync.WaitGroup
	for i, m := range members {
		if string(m.ID) != o.self {
			all.Go(func() { ask(i, m) })
		}
	}
	all.Wait()
}

// An answer is the report of a member, or why there is none.
type answer struct {
	member cluster.Member
	report peerapi.Report
	err    error
}

// reports asks all other members for their reports, and keeps their order.
func (o *Others) reports(ctx context.Context, members []cluster.Member) []answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if o.Relayed() {
		return o.relayedReports(ctx, members)
	}
	answers := make([]answer, len(members))
	o.each(members, func(i int, m cluster.Member) {
		answers[i].member = m
		answers[i].report, answers[i].err = o.client.Report(ctx, m)
	})
	return slices.DeleteFunc(answers, func(a answer) bool { return a.member.ID == "" })
}

// WhyUnreachable explains why the unhealthy member m did not answer the last request for its report. It returns "" if m
// is healthy, has answered, or was not asked.
func (o *Others) WhyUnreachable(m cluster.Member) string {
	if m.Healthy || string(m.ID) == o.self {
		return ""
	}
	return o.client.LastFailure(m)
}

// VoterAddrs returns the host:port addresses of the other voting members. It omits members without a valid address.
func (o *Others) VoterAddrs(members []cluster.Member) (addrs []string) {
	for _, m := range members {
		u, err := url.Parse(m.Addr)
		if string(m.ID) == o.self || !m.Voter || err != nil || u.Hostname() == "" {
			continue
		}
		port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
		addrs = append(addrs, net.JoinHostPort(u.Hostname(), port))
	}
	return addrs
}

// Ask returns the reports of those other members that answer within a second, by ID.
func (o *Others) Ask(ctx context.Context, members []cluster.Member) map[string]peerapi.Report {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answers := map[string]peerapi.Report{}
	for _, a := range o.reports(ctx, members) {
		if a.err == nil {
			answers[a.report.Member] = a.report
		}
	}
	return answers
}
