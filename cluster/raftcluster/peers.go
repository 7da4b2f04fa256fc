package raftcluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/tracking"
)

const (
	// askPath is where a member answers the Calls of others. Everything else on the port
	// is for JoinConfig.Upgrades.
	askPath = "/raftcluster/ask"

	maxCallSize   = 2 * tracking.MaxValue // a value and a little more
	dialTimeout   = 5 * time.Second       // to connect to a member
	headerTimeout = 5 * time.Second       // for the head of a request
	idleTimeout   = time.Minute           // for which a connection waits for the next one
)

// peers is how this member and the others ask each other: HTTP over connections of
// JoinConfig.Members, for the record and for upgrades alike.
type peers struct {
	c         JoinConfig
	addresses *addresses
	transport *http.Transport
}

func newPeers(c JoinConfig) *peers {
	p := &peers{c: c, addresses: &addresses{lookup: c.URL, log: c.Logger, known: map[raft.ServerID]*address{}}}
	p.transport = &http.Transport{DialContext: p.dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: idleTimeout}
	for _, s := range p.servers() {
		p.addresses.urlOf(s) // the sooner it is asked the better
	}
	return p
}

func (p *peers) servers() []raft.Server {
	return p.c.Raft.GetConfiguration().Configuration().Servers
}

// hostOf is the host of URLs in here for the member at addr, which may be anything.
func hostOf(addr raft.ServerAddress) string { return hex.EncodeToString([]byte(addr)) }

// dial connects to the member at hostOf. Raft's layers know no context: who does not wait
// any longer leaves the connection to the next request.
func (p *peers) dial(_ context.Context, _, host string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		return nil, err
	}
	addr, err := hex.DecodeString(name)
	if err != nil {
		return nil, err
	}
	conn, err := p.c.Members.Dial(raft.ServerAddress(addr), dialTimeout)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(conn, greeting); err != nil {
		conn.Close()
		return nil, err
	}
	return &dialedConn{Conn: conn}, nil
}

// A dialedConn is a connection to a member, which tells whether that one hung up before it
// said anything.
type dialedConn struct {
	net.Conn
	received atomic.Bool // something was read
	hungUp   atomic.Bool
}

func (c *dialedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.received.Store(true)
	}
	c.noteHangUp(err)
	return n, err
}

func (c *dialedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.noteHangUp(err)
	return n, err
}

func (c *dialedConn) noteHangUp(err error) {
	byOther := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	if byOther && !c.received.Load() {
		c.hungUp.Store(true)
	}
}

// call is the Call of the Member.
func (p *peers) call(ctx context.Context, to raft.Server, request []byte) ([]byte, error) {
	var conn atomic.Pointer[dialedConn]
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if c, ok := got.Conn.(*dialedConn); ok {
			conn.Store(c)
		}
	}})
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+hostOf(to.Address)+askPath, bytes.NewReader(request))
	if err != nil {
		return nil, err
	}
	r.Header["Idempotency-Key"] = nil // is not sent: what a Member asks may be asked twice
	res, err := p.transport.RoundTrip(r)
	if c := conn.Load(); err != nil && c != nil && c.hungUp.Load() {
		return nil, errHungUp
	}
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	reply, err := io.ReadAll(io.LimitReader(res.Body, maxCallSize))
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", res.Status, reply)
	}
	return reply, err
}

// RoundTrip has the member whose upgrade API is at the URL of r answer it, on the port of
// the members. It goes nowhere else.
func (p *peers) RoundTrip(r *http.Request) (*http.Response, error) {
	to, below, err := p.resolve(r.URL)
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	inner := r.Clone(r.Context())
	inner.Host = cmp.Or(r.Host, r.URL.Host)
	inner.URL.Scheme, inner.URL.Host, inner.URL.Path, inner.URL.RawPath = "http", hostOf(to.Address), below, ""
	res, err := p.transport.RoundTrip(inner)
	if err != nil {
		return nil, fmt.Errorf("%s at %s: %w", to.ID, to.Address, err)
	}
	res.Request = r
	return res, nil
}

// resolve returns the one member whose upgrade API u belongs to, and the path below that.
func (p *peers) resolve(u *url.URL) (to raft.Server, below string, err error) {
	var found []string
	for _, s := range p.servers() {
		base, err := url.Parse(p.addresses.urlOf(s))
		if err != nil {
			continue
		}
		rest, ok := strings.CutPrefix(u.Path, strings.TrimRight(base.Path, "/"))
		looked := base.Scheme == u.Scheme && base.Host == u.Host && ok && strings.HasPrefix(rest, "/")
		if !looked && u.Host != string(s.Address) { // which it was called before the look-up told
			continue
		}
		if !looked {
			rest = u.Path
		}
		to, below, found = s, rest, append(found, string(s.ID))
	}
	switch len(found) {
	case 1:
		return to, below, nil
	case 0:
		return to, "", fmt.Errorf("raftcluster: %w has its upgrade API at %s", errNoMember, u.Host)
	}
	return to, "", fmt.Errorf("raftcluster: %s is the upgrade API of %s: JoinConfig.URL must tell members apart: %w",
		u.Host, strings.Join(found, " and "), errors.ErrUnsupported)
}

// serve answers the other members until the port is closed.
func (p *peers) serve(m *Member) {
	mux := http.NewServeMux()
	mux.Handle("/", p.c.Upgrades)
	mux.HandleFunc("POST "+askPath, func(w http.ResponseWriter, r *http.Request) {
		request, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxCallSize))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		reply, err := m.Answer(r.Context(), request)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Write(reply)
	})
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: headerTimeout, IdleTimeout: 2 * idleTimeout}
	err := srv.Serve(greeter{p.c.Members, m.c.exposure})
	p.c.Logger.Debug("stopped answering requests from other members", "because", err)
	srv.Close()
	p.transport.CloseIdleConnections()
}
