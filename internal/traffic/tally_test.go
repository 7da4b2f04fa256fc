package traffic

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestAnswersOnHealthPaths(t *testing.T) {
	var (
		passed  = routes{"/healthz": {Begun: 1, Good: 1}}
		refused = routes{"/healthz": {Begun: 1, Rejected: 1}}
		failed  = routes{"/healthz": {Begun: 1, Failed: 1}}
	)
	for code, want := range map[int]routes{
		200: passed, 204: passed, 304: passed,
		302: refused, 401: refused, 403: refused, 404: refused,
		400: failed, 429: failed, 500: failed, 503: failed,
	} {
		m := New()
		m.Serve(status(code), &stubWriter{}, request("GET", "/healthz"))
		if diff := cmp.Diff(want, m.Take().Health); diff != "" {
			t.Errorf("status %d (-want +got):\n%s", code, diff)
		}
	}
}

func TestRequestsThatAreNoHealthPath(t *testing.T) {
	byAgent := request("GET", "/")
	byAgent.Header = http.Header{"User-Agent": {"kube-probe/1.33"}}

	m := New()
	for _, r := range []*http.Request{
		byAgent, request("GET", "/metrics"), request("POST", "/healthz"),
		request("GET", "/"+strings.Repeat("x", maxName)+"/healthz"),
	} {
		m.Serve(status(401), &stubWriter{}, r)
	}
	m.SetDraining(true)
	m.Serve(status(503), &stubWriter{}, request("GET", "/healthz"))

	if got := m.Take().Health; got != nil {
		t.Errorf("counted: %v", got)
	}
}

func TestInventedNamesAreLimited(t *testing.T) {
	m := New()
	for i := range 2 * maxTallied {
		m.Serve(status(404), &stubWriter{}, request("GET", fmt.Sprintf("/%d/healthz", i)))
	}
	if got := len(m.Take().Health); got != maxTallied {
		t.Errorf("%d paths are counted, want %d", got, maxTallied)
	}
}

func TestFailuresWithoutARoute(t *testing.T) {
	m := New()
	m.Serve(status(500), &stubWriter{}, request("GET", "/orders"))
	m.Serve(status(404), &stubWriter{}, request("GET", "/missing"))

	want := routes{"GET /orders": {Begun: 1, Failed: 1}}
	if diff := cmp.Diff(want, m.Take().Unrouted); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAgeOfAnOpenRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New()
		m.Track([]string{"job"})
		time.Sleep(time.Minute)

		for _, wait := range []time.Duration{300 * time.Millisecond, 200 * time.Millisecond} {
			defer m.Request("job")(nil)
			time.Sleep(wait)
		}
		if got := m.Take().Routes["job"].Age; got != 500*time.Millisecond {
			t.Errorf("the age is %v, want that of the first request", got)
		}
	})
}
