package raftcluster_test

import (
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
)

// certified returns a certificate of a new authority, which members share.
func certified(t *testing.T) *tls.Config {
	t.Helper()
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	c, err := ca.TLS("m1")
	if err != nil {
		t.Fatal(err)
	}
	c.ServerName = "127.0.0.1" // members listen on other addresses of loopback
	return c
}

// Only clients with a certificate from the CA are served, regardless of ClientAuth.
func TestListenTLS(t *testing.T) {
	t.Parallel()
	own, foreign := certified(t), certified(t)
	f := &joined{t: t, listen: func(addr string) (_, _ raft.StreamLayer, _ error) { return raftcluster.ListenTLS(addr, nil, own) }}
	f.begin(2)
	if err := f.servers[1].node.Cluster.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]*tls.Config{
		"a member":          own,
		"no TLS":            nil,
		"no certificate":    {RootCAs: own.RootCAs, ServerName: own.ServerName},
		"another authority": {RootCAs: own.RootCAs, ServerName: own.ServerName, Certificates: foreign.Certificates},
	} {
		conn, err := net.Dial("tcp", f.servers[0].addr)
		if err != nil {
			t.Fatal(err)
		}
		if c != nil {
			conn = tls.Client(conn, c)
		}
		io.WriteString(conn, "LLp\x01GET / HTTP/1.0\r\n\r\n")
		answer, err := io.ReadAll(conn)
		conn.Close()
		if strings.HasPrefix(string(answer), "HTTP/") != (c == own) {
			t.Errorf("%s is answered %q, %v", name, answer, err)
		}
	}
	for _, c := range []*tls.Config{nil, {Certificates: own.Certificates}, {RootCAs: own.RootCAs}} {
		if _, _, err := raftcluster.ListenTLS("127.0.0.1:0", nil, c); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("a configuration that lacks something: %v", err)
		}
	}
}

// A layer is an application's own stream layer. It listens on loopback, whatever address it advertises.
type layer struct {
	net.Listener
	advertised net.IP
	config     *tls.Config // nil for plain TCP
	wraps      bool        // its connections are of a type of its own
}

func (l layer) Addr() net.Addr { return &net.TCPAddr{IP: l.advertised, Port: 7000} }

func (l layer) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil && l.config != nil {
		c = tls.Server(c, l.config)
	}
	if err == nil && l.wraps {
		c = struct{ net.Conn }{c}
	}
	return c, err
}

func (l layer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := net.DialTimeout("tcp", string(addr), timeout)
	if err == nil && l.config != nil {
		c = tls.Client(c, l.config)
	}
	return c, err
}

// A member reports its port as open if the application's layer accepts unauthenticated connections.
func TestOpenPort(t *testing.T) {
	t.Parallel()
	oneWay := certified(t)
	mutual := oneWay.Clone()
	mutual.ClientAuth, mutual.ClientCAs = tls.RequireAndVerifyClientCert, mutual.RootCAs
	for name, c := range map[string]struct {
		layer layer
		want  string
	}{
		"plain":               {layer{advertised: net.IPv4zero}, "0.0.0.0:7000"},
		"TLS for anybody":     {layer{advertised: net.IPv4zero, config: oneWay}, "0.0.0.0:7000"},
		"mutual TLS":          {layer{advertised: net.IPv4zero, config: mutual}, ""},
		"wrapped connections": {layer{advertised: net.IPv4zero, config: mutual, wraps: true}, ""},
		"loopback":            {layer{advertised: net.IPv6loopback}, ""},
		"behind a proxy":      {layer{advertised: net.IPv4(192, 0, 2, 1)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := &joined{t: t, listen: func(addr string) (toRaft, toMembers raft.StreamLayer, err error) {
				l := c.layer
				l.Listener, err = net.Listen("tcp", addr)
				toRaft, toMembers = raftcluster.Share(l)
				return toRaft, toMembers, err
			}}
			// The leader is given a layer that is not known to be one of Share.
			f.join = func(c *raftcluster.JoinConfig) {
				if c.Local == "m1" {
					c.Members = struct{ raft.StreamLayer }{c.Members}
				}
			}
			f.begin(2)
			if _, err := f.servers[1].ask("raft://" + f.servers[0].addr + "/x"); err != nil {
				t.Fatal(err)
			}
			for i, s := range f.servers {
				members, err := s.node.Cluster.Members(t.Context())
				if err != nil || members[i].OpenPort != c.want || members[1-i].OpenPort != "" {
					t.Errorf("%s: %+v, %v; want %q", s.id, members, err, c.want)
				}
			}
		})
	}
}

// The check of expiring certificates reads them from the connections of PeerClient, including one to the member itself.
func TestPeerClientExposesCertificates(t *testing.T) {
	t.Parallel()
	own := certified(t)
	own.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for name, listen := range map[string]func(string) (_, _ raft.StreamLayer, _ error){
		"ListenTLS": func(addr string) (_, _ raft.StreamLayer, _ error) { return raftcluster.ListenTLS(addr, nil, own) },
		"Share": func(addr string) (toRaft, toMembers raft.StreamLayer, err error) {
			l := layer{advertised: net.IPv6loopback, config: own}
			l.Listener, err = net.Listen("tcp", addr)
			toRaft, toMembers = raftcluster.Share(l)
			return toRaft, toMembers, err
		},
	} {
		f := &joined{t: t, listen: listen}
		f.begin(1)
		for range 2 {
			var state tls.ConnectionState
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
				if c, ok := got.Conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
					state = c.ConnectionState()
				}
			}})
			r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "raft://"+f.servers[0].addr+"/x", nil)
			r.Close = true
			res, err := f.servers[0].node.PeerClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			if res.Body.Close(); len(state.VerifiedChains) != 1 || state.DidResume && name == "ListenTLS" {
				t.Errorf("%s: %d chains, resumed: %t", name, len(state.VerifiedChains), state.DidResume)
			}
		}
	}
}

// warnings is a Logger that keeps the warnings.
type warnings chan string

func (warnings) Debug(string, ...any) {}

func (w warnings) Warn(msg string, _ ...any) {
	select {
	case w <- msg:
	default:
	}
}

func TestJoinWarnsOfOwnCertificate(t *testing.T) {
	t.Parallel()
	own, log := certified(t), make(warnings, 1)
	own.Certificates = append(own.Certificates, certified(t).Certificates...) // the test connects with the first
	f := &joined{t: t, listen: func(addr string) (_, _ raft.StreamLayer, _ error) { return raftcluster.ListenTLS(addr, nil, own) },
		join: func(c *raftcluster.JoinConfig) { c.Logger = log }}
	f.begin(1)
	if len(log) == 0 || !strings.Contains(<-log, "certificate") {
		t.Error("no warning about a certificate from the wrong CA")
	}
}
