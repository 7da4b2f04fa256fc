package frameworks

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A server serves a measured handler over HTTP/2 without TLS.
type server struct {
	*httptest.Server
	client *http.Client
	meter  *traffic.Meter
	ended  chan struct{} // gets a value for each request that has been counted
}

func serve(t *testing.T, h http.Handler) *server {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	s := &server{meter: traffic.New(), ended: make(chan struct{}, 100)}
	s.client = &http.Client{Transport: &http.Transport{Protocols: protocols}}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.meter.Serve(h, w, r)
		s.ended <- struct{}{}
	}))
	s.Config.Protocols = protocols
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// counted waits for the end of that many requests, which must be on one route, and returns their route and counts.
func (s *server) counted(t *testing.T, requests int) (route string, c traffic.Counts) {
	t.Helper()
	for range requests {
		<-s.ended
	}
	routes := s.meter.Take().Routes
	if len(routes) != 1 {
		t.Fatalf("routes: %+v", routes)
	}
	for route, c = range routes {
	}
	return route, c
}

// send sends a request line, and returns how it was counted.
func (s *server) send(t *testing.T, line string) (string, traffic.Counts) {
	t.Helper()
	method, path, _ := strings.Cut(line, " ")
	r, _ := http.NewRequest(method, s.URL+path, strings.NewReader("body"))
	resp, err := s.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return s.counted(t, 1)
}
