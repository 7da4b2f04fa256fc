package traffic

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// A stubWriter has the methods of net/http's writer for HTTP/1, and discards the response.
type stubWriter struct{ http1Writer }

func (*stubWriter) WriteHeader(int)             {}
func (*stubWriter) Write(p []byte) (int, error) { return len(p), nil }
func (*stubWriter) FlushError() error           { return nil }
func (*stubWriter) Header() http.Header         { return http.Header{} }

func request(method, path string) *http.Request {
	return &http.Request{Method: method, URL: &url.URL{Path: path}, ProtoMajor: 1, Body: http.NoBody,
		Header: http.Header{"User-Agent": {"Mozilla/5.0"}}}
}

func status(codes ...int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for _, code := range codes {
			w.WriteHeader(code)
		}
	}
}

func TestResults(t *testing.T) {
	isGood, isRejected := Counts{Begun: 1, Good: 1}, Counts{Begun: 1, Rejected: 1}
	isFailed := Counts{Begun: 1, Failed: 1}
	for _, c := range []struct {
		method string
		codes  []int
		want   Counts
	}{
		{"GET", nil, isGood}, {"GET", []int{204}, isGood}, {"GET", []int{304}, isGood}, {"POST", []int{303}, isGood},
		{"GET", []int{302}, isRejected}, {"HEAD", []int{301}, isRejected}, {"POST", []int{400}, isRejected},
		{"GET", []int{500}, isFailed}, {"GET", []int{103, 503}, isFailed}, {"GET", []int{200, 500}, isGood},
		{"GET", []int{401}, Counts{Begun: 1, Rejected: 1, Unauthorized: 1}},
	} {
		m := New()
		m.Track([]string{c.method + " /"})
		m.Serve(status(c.codes...), &stubWriter{}, request(c.method, "/"))
		expect(t, m, true, routes{c.method + " /": c.want})
	}
}

func TestClientLeaves(t *testing.T) {
	for _, responded := range []bool{false, true} {
		m, want := New(), routes{Other: {Begun: 1, Failed: 1}}
		ctx, leave := context.WithCancel(t.Context())
		m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if responded {
				w.Write(make([]byte, connectionBuffer+1))
				want = routes{"GET /": {Begun: 1, Good: 1}}
			}
			leave()
		}), &stubWriter{}, request("GET", "/").WithContext(ctx))
		expect(t, m, true, want)
	}
}

func TestHealthChecksAreNotTraffic(t *testing.T) {
	for line, check := range map[string]bool{
		"GET /healthz": true, "HEAD /api/v1/health/": true, "GET /-/ready": true, "GET /_ping": true,
		"GET /metrics": true, "POST /grpc.health.v1.Health/Check": true,
		"GET / kube-probe/1.33": true, "GET / ELB-HealthChecker/2.0": true, "GET / GoogleHC/1.0": true,
		"GET / Consul Health Check": true, "GET / Envoy/HC": true, "GET /stats Prometheus/3.0.0": true,
		"GET / Amazon-Route53-Health-Check-Service (ref a1b2)": true,

		"POST /metrics": false, "POST /write Prometheus/3.0.0": false, "GET /shipping": false, "GET / curl/8": false,
	} {
		fields := strings.SplitN(line+" ", " ", 3)
		m, r := New(), request(fields[0], fields[1])
		r.Header.Set("User-Agent", strings.TrimSpace(fields[2]))
		m.Serve(status(503), &stubWriter{}, r)
		if s := m.Take(); !s.Reached || (len(s.Routes) == 0) != check {
			t.Errorf("%s: %+v", line, s)
		}
	}
	m := New()
	m.Request("/grpc.health.v1.Health/Check")(nil)
	expect(t, m, true, nil)
}

func TestMarkedRequests(t *testing.T) {
	for _, path := range []string{"/own", "/tracked", "/health"} {
		for reached, mark := range map[bool]func(context.Context){false: Ignore, true: HealthCheck} {
			m := New()
			m.Track([]string{"GET /tracked"})
			m.Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				mark(context.WithoutCancel(r.Context()))
				mark(r.Context())
				expect(t, m, reached, nil)
			}), &stubWriter{}, request("GET", path))
			expect(t, m, false, nil)
			mark(t.Context()) // of a server that is not attached
		}
	}
}

func TestOtherWriters(t *testing.T) {
	type bare struct{ http.ResponseWriter }
	type extended struct {
		*stubWriter
		io.Closer
	}
	for real, counted := range map[http.ResponseWriter]bool{
		bare{&stubWriter{}}: true, extended{}: false, httptest.NewRecorder(): false,
	} {
		m, want := New(), routes{}
		m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if _, flushes := w.(http.Flusher); counted && flushes || !counted && w != real {
				t.Errorf("for a %T the handler got a %T", real, w)
			}
		}), real, request("GET", "/"))
		if counted {
			want["GET /"] = Counts{Begun: 1, Good: 1}
		}
		expect(t, m, true, want)
	}
}

// serving returns a function that serves one request like the template.
func serving(m *Meter, template *http.Request, code int) func() {
	w, r, body := &stubWriter{}, new(http.Request), []byte("ok")
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		w.Write(body)
	})
	return func() {
		*r = *template
		m.Serve(handler, w, r)
	}
}

func TestOneAllocation(t *testing.T) {
	const long = "/organizations/repositories/pull-requests/42"
	m, full := New(), New()
	for i := range MaxRoutes {
		full.Track([]string{strings.Repeat("x", i+1)})
	}
	post := request("POST", long)
	post.Body = io.NopCloser(strings.NewReader("body"))
	watched := New()
	for v := range View(views) {
		watched.Watch(v, []string{"GET /organizations/repositories/pull-requests"})
	}
	routed := request("GET", long)
	routed.Pattern = "GET /organizations/{kind}/{rest...}"
	var done func(error)
	for name, run := range map[string]func(){
		"a route":               serving(m, request("GET", long), 200),
		"a pattern":             serving(New(), routed, 200),
		"that, in a full table": serving(full, routed, 200),
		"two views":             serving(watched, request("GET", long), 200),
		"a body":                serving(m, post, 200),
		"no route":              serving(m, request("PUT", long), 404),
		"a full table":          serving(full, request("GET", long), 200),
		"health check":          serving(m, request("GET", "/healthz"), 200),
		"Meter.Request":         func() { done = m.Request(long); done(nil) },
	} {
		if n := testing.AllocsPerRun(1000, run); n > 1 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

// BenchmarkServe has all goroutines on one route, which is the worst case for its counters.
func BenchmarkServe(b *testing.B) {
	m := New()
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for serve := serving(m, request("GET", "/api/users/42"), 200); pb.Next(); {
			serve()
		}
	})
}

func BenchmarkRequest(b *testing.B) {
	m := New()
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			m.Request("lookup")(nil)
		}
	})
}

// BenchmarkServeWatched is BenchmarkServe during an analysis.
func BenchmarkServeWatched(b *testing.B) {
	m := New()
	m.Watch(PreviousBinary, []string{"GET /api/users/:id"})
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for serve := serving(m, request("GET", "/api/users/42"), 200); pb.Next(); {
			serve()
		}
	})
}
