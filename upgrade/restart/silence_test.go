//go:build unix

package restart

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A stall stops one goroutine of a server until a drain has taken its connection for idle.
type stall struct {
	s     *Sockets
	once  sync.Once
	begun chan struct{}
}

func (st *stall) wait(t *testing.T) {
	st.once.Do(func() {
		close(st.begun)
		poll(t.Context(), func() bool {
			return slices.ContainsFunc(st.s.connections(), func(c *tracker) bool { return c.currentHold() != nil })
		})
	})
}

// serveStalling serves with the settings of configure, which decides where the server stalls.
func serveStalling(t *testing.T, configure func(*http.Server, *stall)) (st *stall, addr string) {
	t.Helper()
	s := newSockets(t, Config{LameDuck: -1, DrainBound: forever, Quiet: loadQuiet})
	l, err := s.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	st = &stall{s: s, begun: make(chan struct{})}
	srv := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	configure(srv, st)
	if err := s.Attach(srv); err != nil {
		t.Fatal(err)
	}
	if srv.TLSConfig != nil {
		go srv.ServeTLS(l, "", "")
	} else {
		go srv.Serve(l)
	}
	t.Cleanup(func() { srv.Close() })
	return st, l.Addr().String()
}

// The time that the server needs for its part of a TLS handshake is not the client's silence.
func TestDrainWaitsForSlowHandshake(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	for name, h2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cert := certificate()
			st, addr := serveStalling(t, func(srv *http.Server, st *stall) {
				srv.TLSConfig = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
					st.wait(t)
					return &cert, nil
				}}
			})
			tr := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: h2}
			defer tr.CloseIdleConnections()
			// This client is a round trip away, so its reply is not in the kernel when the server reads.
			tr.TLSClientConfig.VerifyConnection = func(tls.ConnectionState) error {
				time.Sleep(100 * time.Millisecond)
				return nil
			}
			done := make(chan error, 1)
			go func() {
				resp, err := (&http.Client{Transport: tr, Timeout: 30 * time.Second}).Get("https://" + addr)
				if err == nil {
					resp.Body.Close()
					if (resp.ProtoMajor == 2) != h2 {
						t.Errorf("the response came over %s", resp.Proto)
					}
				}
				done <- err
			}()
			<-st.begun
			defer drained(t, st.s)()
			if err := <-done; err != nil {
				t.Errorf("the request was not answered before the restart: %v", err)
			}
		})
	}
}

// A request that the server has not read yet is not silence either.
func TestDrainWaitsForUnreadRequest(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	st, addr := serveStalling(t, func(srv *http.Server, st *stall) {
		srv.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateIdle {
				st.wait(t)
			}
		}
	})
	c := dial(t, addr)
	roundTrip(t, c)
	<-st.begun
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	defer drained(t, st.s)()
	if cut := st.s.restartCost().Counts.Cut; cut != 0 {
		t.Fatalf("a restart would cut %d requests", cut)
	}
	answerOf(t, bufio.NewReader(c))
}
