//go:build unix

package restart

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

func TestMethodsCarryTheMeter(t *testing.T) {
	s := newWith(t, nil)
	for _, m := range []Method{s.Exec(), s.HandOver(HandOverConfig{}), Exit(ExitConfig{Sockets: s})} {
		s.Request("job")(nil)
		if got := m.Traffic.Take(); got.Routes["job"].Good != 1 {
			t.Errorf("%s: %+v", m.Name, got)
		}
	}
	for want, c := range map[time.Duration]HandOverConfig{
		defaultConfirmTimeout: {}, time.Minute: {ConfirmTimeout: time.Minute},
		0: {Until: UntilReady, ConfirmTimeout: 1},
	} {
		if got := s.HandOver(c).ConfirmTimeout; got != want {
			t.Errorf("ConfirmTimeout is %v, want %v", got, want)
		}
	}
}

func TestDroppedConnections(t *testing.T) {
	tiertest.Slow(t)
	handshake := func(c net.Conn, config *tls.Config) {
		if secure := tls.Client(c, config); secure.Handshake() == nil {
			secure.CloseWrite()
			io.Copy(io.Discard, secure)
		}
	}
	trusting := func(c net.Conn) { handshake(c, &tls.Config{InsecureSkipVerify: true}) }
	distrusting := func(c net.Conn) { handshake(c, &tls.Config{ServerName: "other.invalid"}) }
	sends := func(text string) func(net.Conn) { // and waits until the server closes the connection
		return func(c net.Conn) {
			io.WriteString(c, text)
			io.Copy(io.Discard, c)
		}
	}
	probe := func(net.Conn) {}
	noUnit := func(s *http.Server) { s.ReadHeaderTimeout = 5 }
	onlyHTTP2 := func(s *http.Server) {
		s.Protocols = new(http.Protocols)
		s.Protocols.SetUnencryptedHTTP2(true)
	}
	const get, either = "GET / HTTP/1.1\r\nHost: a\r\n\r\n", traffic.Plain | traffic.TLS
	for name, c := range map[string]struct {
		client             func(net.Conn)
		server             func(*http.Server)
		plain, ownListener bool
		want               traffic.Protocol
	}{
		"complete":                  {client: trusting},
		"port probe":                {client: probe},
		"bad certificate":           {client: distrusting, want: traffic.TLS},
		"server without TLS":        {client: trusting, plain: true, want: traffic.TLS},
		"client without TLS":        {client: sends(get), want: traffic.Plain},
		"own listener, probe":       {client: probe, ownListener: true},
		"own listener, certificate": {client: distrusting, ownListener: true, want: either},

		"port probe without TLS": {client: probe, plain: true},
		"scanner":                {client: sends("SSH-2.0-scanner\r\n\r\n"), plain: true},
		"request without a host": {client: sends("GET / HTTP/1.1\r\n\r\n"), plain: true},
		"silent until the timeout": {
			client: sends(""), plain: true, server: func(s *http.Server) { s.ReadHeaderTimeout = minClientTimeout + minClientTimeout/10 },
		},
		"timeout without a unit": {client: sends(get), server: noUnit, plain: true, want: either},
		"that, with TLS":         {client: trusting, server: noUnit, want: either},
		"server without HTTP/1":  {client: sends(get), server: onlyHTTP2, plain: true, want: traffic.Plain},
		"server without HTTP/2":  {client: sends("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), plain: true, want: traffic.Plain},
	} {
		t.Run(name, func(t *testing.T) {
			s, states := newWith(t, nil), make(chan http.ConnState, 10)
			srv := httptest.NewUnstartedServer(http.NotFoundHandler())
			srv.Config.ErrorLog = log.New(io.Discard, "", 0)
			if !c.ownListener {
				srv.Listener.Close()
				srv.Listener, _ = s.Listen(t.Context(), "tcp", "127.0.0.1:0")
			}
			if c.server != nil {
				c.server(srv.Config)
			}
			srv.Config.ConnState = func(_ net.Conn, st http.ConnState) { states <- st }
			if err := s.Attach(srv.Config); err != nil {
				t.Fatal(err)
			}
			if c.plain {
				srv.Start()
			} else {
				srv.StartTLS()
			}
			defer srv.Close()
			began := time.Now()
			conn := dial(t, srv.Listener.Addr().String())
			if <-states; c.server == nil && s.meter.Take().Connections != 1 {
				t.Error("the connection is not counted")
			}
			c.client(conn)
			conn.Close()
			for <-states != http.StateClosed {
			}
			got := s.meter.Take()
			// This can happen on an overloaded machine.
			stalled := got.Dropped == 0 && c.server != nil && time.Since(began) >= minClientTimeout
			if got.Dropped != c.want && !stalled || got.Reached || got.Connections != 0 {
				t.Errorf("%+v", got)
			}
			if s.meter.Take().Dropped != 0 {
				t.Error("the next Sample has the failure again")
			}
		})
	}
}

func TestPortLost(t *testing.T) {
	for _, c := range []struct {
		network       string
		claimed, lost bool
	}{{"tcp", false, true}, {"udp", false, true}, {"tcp", true, false}, {"unix", false, false}} {
		k := key{Kind: kindListener, Network: c.network, Addr: "127.0.0.1:0"}
		var socket io.Closer
		var err error
		switch c.network {
		case "udp":
			k.Kind = kindPacket
			socket, err = net.ListenPacket(k.Network, k.Addr)
		case "unix":
			k.Addr = filepath.Join(t.TempDir(), "s")
			fallthrough
		default:
			socket, err = net.Listen(k.Network, k.Addr)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		var fd int
		raw, _ := socket.(syscall.Conn).SyscallConn()
		if raw.Control(func(own uintptr) { fd, err = syscall.Dup(int(own)) }); err != nil {
			t.Fatal(err)
		}
		state, _ := json.Marshal(inheritedState{Format: stateFormat, PID: os.Getpid(), Started: processStart(),
			Sockets: []handoffFile{{FD: fd, key: k}}})
		s := newWith(t, map[string]string{startup.SocketsEnv: string(state)})
		if c.claimed {
			l, err := s.Listen(t.Context(), k.Network, k.Addr)
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
		}
		before := s.meter.Take().PortLost
		s.Ready()
		first, second := s.meter.Take().PortLost, s.meter.Take().PortLost
		if before || first != c.lost || second != c.lost {
			t.Errorf("%+v: %v before Ready, then %v and %v", c, before, first, second)
		}
	}
}
