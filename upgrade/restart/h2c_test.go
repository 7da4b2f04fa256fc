//go:build unix

package restart

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// likeH2C imitates golang.org/x/net/http2/h2c, with a byte in place of each frame: "(" opens a stream, and ")" closes
// it. If reports is true, it reports each change to ConnState through its own wrapper, as versions since 2022 do.
func likeH2C(reports bool, seen chan<- byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c, buffered, _ := w.(http.Hijacker).Hijack()
		defer c.Close()
		buffered.Discard(len("SM\r\n\r\n"))
		srv := r.Context().Value(http.ServerContextKey).(*http.Server)
		for b := []byte{0}; ; seen <- b[0] {
			if _, err := io.ReadFull(buffered, b); err != nil {
				return
			}
			if reports {
				srv.ConnState(struct{ net.Conn }{c}, map[byte]http.ConnState{'(': http.StateActive, ')': http.StateIdle}[b[0]])
			}
		}
	}
}

func TestDrainWaitsForH2C(t *testing.T) {
	tiertest.Slow(t)
	const preface, upgrade = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "GET / HTTP/1.1\r\nHost: a\r\nUpgrade: h2c\r\n\r\nSM\r\n\r\n"
	for name, c := range map[string]struct {
		begins  string
		reports bool
		ends    bool // the stream ends during the drain
	}{
		"a request that ends":          {preface, true, true},
		"one that ends, after Upgrade": {upgrade, true, true},
		"a request that does not end":  {preface, true, false},
		"a version that does not tell": {preface, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := Config{Quiet: 10 * time.Millisecond, DrainBound: time.Hour}
			if !c.ends {
				config.DrainBound = 200 * time.Millisecond
			}
			seen := make(chan byte, 2)
			s, addr := local(t, config, likeH2C(c.reports, seen))
			if s.h2c.Load() {
				t.Error("a warning without a reason")
			}
			client := dial(t, addr)
			io.WriteString(client, c.begins+"(")
			<-seen
			if list := s.warnings(t.Context()); len(list) == 0 || !s.h2c.Load() {
				t.Errorf("warnings: %v", list)
			}
			drained := make(chan error, 1)
			go func() { _, err := s.Drain(t.Context()); drained <- err }()
			wantCut := 1
			if c.ends {
				select {
				case err := <-drained:
					t.Fatalf("the drain has not waited: %v", err)
				case <-time.After(20 * config.Quiet):
				}
				io.WriteString(client, ")")
				wantCut = 0
			}
			if err := <-drained; err != nil {
				t.Error(err)
			}
			if r := s.restartCost().Counts; r.Cut != wantCut || r.Hijacked != 0 || r.Retired != 1-wantCut {
				t.Errorf("%+v, want %d cut", r, wantCut)
			}
		})
	}
}

type wrapper struct{ http.Handler }

func (w wrapper) Unwrap() http.Handler { return w.Handler }

// The h2c handler, a pointer type, is recognized before any client connects.
func TestPackageOf(t *testing.T) {
	for _, h := range []http.Handler{http.NewServeMux(), http.NotFoundHandler(), wrapper{http.NewServeMux()}} {
		if got := packageOf(h); got != "net/http" {
			t.Errorf("%T is of %q", h, got)
		}
	}
}
