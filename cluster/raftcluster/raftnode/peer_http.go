package raftnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type peerKey struct{}

// PeerID returns the ID of the authenticated member that sent r to the [Config.Peers] handler. It returns false if r
// arrived in any other way.
func PeerID(r *http.Request) (raft.ServerID, bool) {
	c, ok := r.Context().Value(peerKey{}).(*conn)
	if !ok {
		return "", false
	}
	return c.id, true
}

// servePeers starts an HTTP server for requests from other members, which arrive on the node's TLS port. Config.Peers
// handles them.
func (n *Node) servePeers() {
	q := newQueue(n.port.listener.Addr())
	n.port.protocols[protoPeer] = func(c *conn) { q.push(c) }
	n.peers = &http.Server{
		Handler:           http.HandlerFunc(n.servePeer),
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * idleTime,
		MaxHeaderBytes:    64 << 10,
		ErrorLog:          n.log.Named("peers").StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		BaseContext:       func(net.Listener) context.Context { return n.port.ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, peerKey{}, c)
		},
	}
	n.port.tasks.run(func() { n.peers.Serve(q) })
}

// servePeer passes a request to Config.Peers if its sender is still a member and the node is not closing.
func (n *Node) servePeer(w http.ResponseWriter, r *http.Request) {
	c := r.Context().Value(peerKey{}).(*conn)
	// A member may have been removed since it connected.
	if err := n.authorise(c.id); err != nil {
		n.port.logRefusal(c, err)
		http.Error(w, "not a member", http.StatusForbidden)
		return
	}
	if !n.port.tasks.begin() {
		http.Error(w, "closing", http.StatusServiceUnavailable)
		return
	}
	defer n.port.tasks.end()
	state := c.ConnectionState() // older versions of net/http set r.TLS only for a *tls.Conn
	r.TLS = &state
	n.c.Peers.ServeHTTP(w, r)
}

// PeerClient returns an HTTP client that reaches the [Config.Peers] handler of other members. A request fails unless
// its host and port match a member's [Config.URL]. It is sent to that member's raft address over mutual TLS, whether
// its scheme is http or https.
func (n *Node) PeerClient() *http.Client { return n.client }

// newPeerClient returns an HTTP client for the upgrade APIs of other members. It finds the member that a URL belongs
// to, and connects to its raft port with mutual TLS.
func (n *Node) newPeerClient() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext:            n.dialPeer,
		DialTLSContext:         n.dialPeer,
		TLSNextProto:           map[string]func(string, *tls.Conn) http.RoundTripper{}, // HTTP/1.1
		MaxIdleConnsPerHost:    idleCalls,
		IdleConnTimeout:        idleTime,
		MaxResponseHeaderBytes: 64 << 10,
	}}
}

// dialPeer connects to the raft port of the member whose upgrade API is at addr.
func (n *Node) dialPeer(ctx context.Context, _, addr string) (net.Conn, error) {
	member, err := n.byURL(addr)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	c, err := n.port.dial(ctx, member.Address, []raft.ServerID{member.ID}, protoPeer)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// byURL returns the one member whose upgrade API is at addr.
func (n *Node) byURL(addr string) (raft.Server, error) {
	var found []raft.Server
	for _, s := range n.servers() {
		if u, err := url.Parse(n.c.URL(s)); err == nil && hostPort(u) == addr {
			found = append(found, s)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return raft.Server{}, fmt.Errorf("raftnode: %s is %w's upgrade API", addr, errNotMember)
	default:
		return raft.Server{}, fmt.Errorf("raftnode: %s is the upgrade API of both %s and %s: Config.URL must tell members apart: %w", addr, found[0].ID, found[1].ID, errors.ErrUnsupported)
	}
}

// hostPort returns the address that net/http dials for u, with the scheme's default port if u has none.
func hostPort(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = "443"
		if u.Scheme == "http" {
			port = "80"
		}
	}
	return net.JoinHostPort(u.Hostname(), port)
}
