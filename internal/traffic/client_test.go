package traffic

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A testServer serves a handler through a Meter, over real connections.
type testServer struct {
	*httptest.Server
	meter *Meter
	ended chan struct{} // gets a value when a request has been counted
}

// eachProtocol runs test for each protocol, with a function that starts a server.
func eachProtocol(t *testing.T, test func(t *testing.T, start func(http.HandlerFunc) *testServer)) {
	for _, protocol := range []string{"plain", "TLS", "HTTP2"} {
		t.Run(protocol, func(t *testing.T) {
			test(t, func(h http.HandlerFunc) *testServer { return startServer(t, protocol, h) })
		})
	}
}

func startServer(t *testing.T, protocol string, h http.HandlerFunc) *testServer {
	s := &testServer{meter: New(), ended: make(chan struct{}, 1)}
	s.meter.Track([]string{"GET /", "HEAD /"})
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.meter.Serve(h, w, r)
		s.ended <- struct{}{}
	}))
	t.Cleanup(s.Close)

	if protocol == "plain" {
		s.Start()
		return s
	}
	s.EnableHTTP2 = protocol == "HTTP2"
	s.StartTLS()
	return s
}

// failures takes a Sample, and returns the number of failed requests on all routes.
func failures(m *Meter) (n int64) {
	for _, c := range m.Take().Routes {
		n += c.Failed
	}
	return n
}

// copyString writes s as io.Copy does, which uses ReadFrom if w has it.
func copyString(w io.Writer, s string) {
	io.Copy(w, struct{ io.Reader }{strings.NewReader(s)})
}

func flush(w http.ResponseWriter) { w.(http.Flusher).Flush() }
