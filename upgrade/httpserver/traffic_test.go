package httpserver

import (
	"net/http"
	"testing"
	"time"
)

func TestTraffic(t *testing.T) {
	new(Server).Request("before Boot")(nil)

	s := config(t)
	s.Health, s.HealthDelay = "/for-the-balancer", -1
	s.Admin = func(*http.Request) error { return nil }
	// Like much middleware, TimeoutHandler replaces the request and the writer, and has no Unwrap.
	s.Mux = http.NewServeMux()
	s.Mux.Handle("/", appHandler)
	s.Mux.Handle("/peers/", s.Peers())
	// The engine reads a Meter of its own, and leaves that of the server to the test.
	s.Upgrade.Restart = s.Sockets.Exec()
	s.Upgrade.Restart.Traffic = config(t).Sockets.Exec().Traffic
	host, _ := begin(t, s, &http.Server{Handler: http.TimeoutHandler(s.Mux, time.Minute, "")})
	awaitAnswer(t, host, s.Health, "200 ok")
	s.Sockets.Exec().Traffic.Take()
	for _, c := range []struct {
		path    string
		status  int
		reached bool
		route   string
	}{
		{statusPath, 200, false, ""},
		{"/peers/health", 404, false, ""},
		{"/for-the-balancer", 200, true, ""},
		{"/notes/7", 200, true, "GET /notes/:id"},
	} {
		status, _ := get(t, "http://"+host+c.path)
		got := s.Sockets.Exec().Traffic.Take()
		counted := len(got.Routes) == 0
		if c.route != "" {
			counted = len(got.Routes) == 1 && got.Routes[c.route].Good == 1
		}
		if status != c.status || got.Reached != c.reached || !counted {
			t.Errorf("%s: status %d, %+v", c.path, status, got)
		}
	}
}
