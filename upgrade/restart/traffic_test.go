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
		DefaultConfirmTimeout: {}, time.Minute: {ConfirmTimeout: time.Minute},
		0: {Until: UntilReady, ConfirmTimeout: 1},
	} {
		if got := s.HandOver(c).ConfirmTimeout; got != want {
			t.Errorf("ConfirmTimeout is %v, want %v", got, want)
		}
	}
}

func TestFailedHandshakes(t *testing.T) {
	handshake := func(c net.Conn, config *tls.Config) {
		if secure := tls.Client(c, config); secure.Handshake() == nil {
			secure.CloseWrite()
			io.Copy(io.Discard, secure)
		}
	}
	trusting := func(c net.Conn) { handshake(c, &tls.Config{InsecureSkipVerify: true}) }
	distrusting := func(c net.Conn) { handshake(c, &tls.Config{ServerName: "other.invalid"}) }
	silent, garbage := func(net.Conn) {}, func(c net.Conn) { io.WriteString(c, "garbage") }
	for name, c := range map[string]struct {
		client             func(net.Conn)
		plain, ownListener bool
		failed             bool
	}{
		"complete":                  {client: trusting},
		"silent":                    {client: silent},
		"bad certificate":           {client: distrusting, failed: true},
		"garbage":                   {client: garbage, failed: true},
		"server without TLS":        {client: trusting, plain: true, failed: true},
		"garbage without TLS":       {client: garbage, plain: true},
		"own listener, silent":      {client: silent, ownListener: true},
		"own listener, certificate": {client: distrusting, ownListener: true, failed: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, states := newWith(t, nil), make(chan http.ConnState, 10)
			srv := httptest.NewUnstartedServer(http.NotFoundHandler())
			srv.Config.ErrorLog = log.New(io.Discard, "", 0)
			if !c.ownListener {
				srv.Listener.Close()
				srv.Listener, _ = s.Listen(t.Context(), "tcp", "127.0.0.1:0")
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
			conn := dial(t, srv.Listener.Addr().String())
			if <-states; s.meter.Take().Connections != 1 {
				t.Error("the connection is not counted")
			}
			c.client(conn)
			conn.Close()
			for <-states != http.StateClosed {
			}
			if got := s.meter.Take(); got.FailedHandshakes != c.failed || got.Reached || got.Connections != 0 {
				t.Errorf("%+v", got)
			}
			if s.meter.Take().FailedHandshakes {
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
		s := newWith(t, map[string]string{Variable: string(state)})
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
