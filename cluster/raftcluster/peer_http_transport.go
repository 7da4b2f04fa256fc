package raftcluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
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

	maxCallSize   = 2 * tracking.MaxValue // a value plus ample overhead
	dialTimeout   = 5 * time.Second       // to connect to a member
	headerTimeout = 5 * time.Second       // to read the header of a request
	idleTimeout   = time.Minute           // until an idle connection is closed
)

// peers is the HTTP client and server for requests between members, over JoinConfig.Members. It carries both Calls and
// upgrade requests.
type peers struct {
	c         JoinConfig
	addresses *addresses
	transport *http.Transport
}

// newPeers creates the HTTP transport for requests to other members, and starts looking up the URLs of their upgrade
// APIs.
func newPeers(c JoinConfig) *peers {
	p := &peers{c: c, addresses: &addresses{lookup: c.URL, log: c.Logger, known: map[raft.ServerID]*address{}}}
	p.transport = &http.Transport{DialContext: p.dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: idleTimeout}
	for _, s := range p.servers() {
		p.addresses.urlOf(s) // start the lookup early
	}
	return p
}

func (p *peers) servers() []raft.Server {
	return p.c.Raft.GetConfiguration().Configuration().Servers
}

// hostOf encodes a raft address, which may be any string, as a valid URL host name.
func hostOf(addr raft.ServerAddress) string { return hex.EncodeToString([]byte(addr)) }

// dial connects to the member whose raft address is hex-encoded in host. It sends the greeting, a prefix that
// distinguishes the connection from raft's own on a shared port. Raft's stream layers take no context, so a cancelled
// request leaves the connection to the next one.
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

// A dialedConn is an outgoing connection that records whether the peer closed it before sending any data.
type dialedConn struct {
	net.Conn
	received atomic.Bool // something was read
	hungUp   atomic.Bool
}

// ConnectionState returns the TLS state for the check of expiring certificates, or zero if the connection has none.
func (c *dialedConn) ConnectionState() tls.ConnectionState {
	if t, ok := c.Conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		return t.ConnectionState()
	}
	return tls.ConnectionState{}
}

// Read reads from the connection, and notes whether the peer has replied or has closed it without a reply.
func (c *dialedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.received.Store(true)
	}
	c.noteHangUp(err)
	return n, err
}

// Write writes to the connection, and notes whether the peer has closed it without a reply.
func (c *dialedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.noteHangUp(err)
	return n, err
}

// noteHangUp sets c.hungUp if err shows that the peer closed the connection before sending any data. A raft member
// whose binary lacks this library reacts that way.
func (c *dialedConn) noteHangUp(err error) {
	byOther := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	if byOther && !c.received.Load() {
		c.hungUp.Store(true)
	}
}

// call posts request to the member to over HTTP, and returns the reply. It returns errHungUp if that member closes the
// connection without sending anything, as a binary without this library does.
func (p *peers) call(ctx context.Context, to raft.Server, request []byte) ([]byte, error) {
	// Note which connection carries the request, because only that connection can tell a hang-up from other errors.
	var used atomic.Pointer[dialedConn]
	gotConn := func(info httptrace.GotConnInfo) {
		if conn, ok := info.Conn.(*dialedConn); ok {
			used.Store(conn)
		}
	}
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: gotConn})

	target := "http://" + hostOf(to.Address) + askPath
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(request))
	if err != nil {
		return nil, err
	}
	req.Header["Idempotency-Key"] = nil // lets net/http retry the request; the header is not sent

	res, err := p.transport.RoundTrip(req)
	if err != nil {
		if conn := used.Load(); conn != nil && conn.hungUp.Load() {
			return nil, errHungUp
		}
		return nil, err
	}
	defer res.Body.Close()

	reply, err := io.ReadAll(io.LimitReader(res.Body, maxCallSize))
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", res.Status, reply)
	}
	return reply, err
}

// RoundTrip sends r over the members' port to the member whose upgrade API has the URL of r. It fails for any other
// URL.
func (p *peers) RoundTrip(r *http.Request) (*http.Response, error) {
	to, pathInAPI, err := p.resolve(r.URL)
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}

	// Address the request to the member's raft address, and keep the original host in the header.
	inner := r.Clone(r.Context())
	inner.Host = cmp.Or(r.Host, r.URL.Host)
	inner.URL.Scheme = "http"
	inner.URL.Host = hostOf(to.Address)
	inner.URL.Path = pathInAPI
	inner.URL.RawPath = ""

	res, err := p.transport.RoundTrip(inner)
	if err != nil {
		return nil, fmt.Errorf("%s at %s: %w", to.ID, to.Address, err)
	}
	res.Request = r
	return res, nil
}

// resolve returns the member whose upgrade API contains u, and the path of u relative to that API. It fails unless
// exactly one member matches.
func (p *peers) resolve(u *url.URL) (to raft.Server, below string, err error) {
	var found []string
	for _, server := range p.servers() {
		if path, ok := p.pathInAPIOf(server, u); ok {
			to = server
			below = path
			found = append(found, string(server.ID))
		}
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

// pathInAPIOf returns the path of u relative to the upgrade API of server, or false if u is not in that API.
func (p *peers) pathInAPIOf(server raft.Server, u *url.URL) (path string, ok bool) {
	base, err := url.Parse(p.addresses.urlOf(server))
	if err != nil {
		return "", false
	}

	sameOrigin := base.Scheme == u.Scheme && base.Host == u.Host
	rest, hasBasePath := strings.CutPrefix(u.Path, strings.TrimRight(base.Path, "/"))
	if sameOrigin && hasBasePath && strings.HasPrefix(rest, "/") {
		return rest, true
	}

	// Until the URL of a member has been looked up, its raft address stands in for it.
	if u.Host == string(server.Address) {
		return u.Path, true
	}
	return "", false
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
