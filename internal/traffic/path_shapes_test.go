package traffic

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// send serves a request line with h, and returns the Sample.
func send(m *Meter, h http.Handler, line string) Sample {
	method, target, _ := strings.Cut(line, " ")
	r := request(method, "")
	if u, err := url.ParseRequestURI(target); err == nil {
		r.URL = u
	}
	m.Serve(h, &stubWriter{}, r)
	return m.Take()
}

func onlyRoute(t *testing.T, s Sample) string {
	t.Helper()
	names := slices.Collect(maps.Keys(s.Routes))
	if len(names) != 1 {
		t.Fatalf("routes: %+v", s.Routes)
	}
	return names[0]
}

func TestLearnedNames(t *testing.T) {
	for line, want := range map[string]string{
		"GET /":                                 "GET /",
		"GET /users/":                           "GET /users",
		"GET /100001":                           "GET /:id",
		"GET /users/7/orders":                   "GET /users/:id/orders",
		"PUT /api/v2/users/alice":               "PUT /api/v2/users/alice",
		"GET /apis/v2beta1/oauth2":              "GET /apis/v2beta1/oauth2",
		"GET /reset/AbCdEfGhIjKlMnOpQrStUv":     "GET /reset/:id",
		"GET /users/alice@example.com":          "GET /users/:id",
		"GET /wiki/Zürich":                      "GET /wiki/:id",
		"GET /files/a%2Fb/meta":                 "GET /files/:id/meta",
		"GET /a//b":                             "GET /a/:id/b",
		"GET /a/*/{b}/...":                      "GET /a/:id/:id/:id",
		"GET /assets/index-BqTx4kLm.js":         "GET /assets/:id",
		"GET /assets/app.js":                    "GET /assets/app.js",
		"POST /api/chat.postMessage":            "POST /api/chat.postMessage",
		"GET " + strings.Repeat("/a", 10):       "GET /a/a/a/a/a/a/a/a/...",
		"POST /google.pubsub.v1.Publisher/Get":  "POST /google.pubsub.v1.Publisher/Get",
		"POST /rpc/CreateCheckoutSession":       "POST /rpc/CreateCheckoutSession",
		"GET /trpc/user.updateShippingAddress":  "GET /trpc/user.updateShippingAddress",
		"GET /reset/qwhdkzmvbxnrtyplsgfjcaeiou": "GET /reset/:id",
		"POST /Orders/AB12345":                  "POST /Orders/:id",
		"POST /eyJhbGc12.eyJzdW345.Sfl6/Use":    "POST /:id/Use",
		"POST /t/123/shop.Orders/GetX509":       "POST /t/:id/shop.Orders/GetX509",
		"CONNECT ":                              "CONNECT /",
		"SECRET /a":                             "OTHER /a",
	} {
		m := New()
		if got := onlyRoute(t, send(m, status(500), line)); got != Other {
			t.Errorf("a failure of %s has created %q", line, got)
		}
		for _, code := range []int{200, 500} {
			if s := send(m, status(code), line); onlyRoute(t, s) != want || s.Routes[want].Pattern {
				t.Errorf("%s with %d: %+v, want %q", line, code, s.Routes, want)
			}
		}
	}
}

func TestPatterns(t *testing.T) {
	ok, inner, mux := status(200), http.NewServeMux(), http.NewServeMux()
	inner.Handle("/users/{name}", ok)
	inner.Handle("/nested/{name}", ok)
	for _, pattern := range []string{"/", "GET /{$}", "GET /users/{name}", "GET /users/me", "PUT /files/{path...}",
		"GET /assets/", "GET /users/{name}/posts/{$}"} {
		mux.Handle(pattern, ok)
	}
	mux.Handle("/api/", http.StripPrefix("/api", inner))
	mux.Handle("/v2/{rest...}", http.StripPrefix("/v2", inner))
	mux.Handle("/nested/", inner)
	mux.HandleFunc("/foreign/", func(_ http.ResponseWriter, r *http.Request) { r.Pattern = "/foreign/:name" })
	mux.HandleFunc("/rewritten/", func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = "/users/x"
		inner.ServeHTTP(w, r)
	})
	m := New()
	for _, c := range []struct {
		line, want string
		pattern    bool
	}{
		{"GET /", "GET /", true},
		{"GET /users/alice", "GET /users/{name}", true},
		{"GET /users/a%2Fb", "GET /users/{name}", true},
		{"GET /users/me", "GET /users/me", true}, // it first matches the route above
		{"GET /users/bob/posts/", "GET /users/{name}/posts/", true},
		{"PUT /files/a/b/c", "PUT /files/{path...}", true},
		{"GET /nested/alice", "GET /nested/{name}", true},
		{"GET /about", "GET /about", false},
		{"GET /assets/app.js", "GET /assets/app.js", false},
		{"GET /api/users/7", "GET /api/users/:id", false},
		{"GET /v2/users/7", "GET /v2/users/:id", false},
		{"GET /foreign/alice", "GET /foreign/{name}", true},
		{"GET /rewritten/a", "GET /rewritten/a", false},
	} {
		if s := send(m, mux, c.line); onlyRoute(t, s) != c.want || s.Routes[c.want].Pattern != c.pattern {
			t.Errorf("%s: %+v, want %q", c.line, s.Routes, c.want)
		}
		// Without the router, as if middleware had refused the request, or a release had lost the handler.
		if got := onlyRoute(t, send(m, status(404), c.line)); got != c.want {
			t.Errorf("%s is %q without the router", c.line, got)
		}
	}
	everything := http.NewServeMux()
	everything.Handle("GET /{path...}", ok)
	if got := onlyRoute(t, send(New(), everything, "GET /a/7")); got != "GET /a/:id" {
		t.Errorf("a pattern for all paths gives %q", got)
	}
}

func TestMergedVariable(t *testing.T) {
	m := New()
	send(m, status(200), "GET /alerts/json")
	send(m, status(200), "GET /v1/account")
	m.Merge(map[string]string{"GET /alerts/json": "GET /*/json"})
	for _, c := range [][2]string{
		{"GET /news/json", "GET /*/json"}, {"GET /v1/json", "GET /*/json"}, {"GET /v1/account", "GET /v1/account"},
		{"GET /news/sse", "GET /*/sse"}, {"GET /v1/stats", "GET /v1/stats"}, {"PUT /news", "PUT /news"},
	} {
		if got := onlyRoute(t, send(m, status(200), c[0])); got != c[1] {
			t.Errorf("%s is %q, want %q", c[0], got, c[1])
		}
	}
}

func TestViewsKeepTheirRoutes(t *testing.T) {
	m, mux := New(), http.NewServeMux()
	mux.Handle("GET /people/{id}", status(200))
	mux.Handle("GET /users/export", status(200))
	m.Watch(PreviousBinary, []string{"GET /people/{name}", "GET /users/*", "GET /"})
	m.Watch(PreviousLeader, []string{"GET /people/:id", "GET /a/b/c/*", "GET /"})
	for line, want := range map[string][2]string{
		"GET /people/123":   {"GET /people/{name}", "GET /people/:id"},
		"GET /people/jo":    {"GET /people/{name}", Other},
		"GET /users/export": {"GET /users/*", Other},
		"GET /a/b/c/d":      {Other, "GET /a/b/c/*"},
		"GET /":             {"GET /", "GET /"},
		"GET /100001":       {Other, Other},
	} {
		s := send(m, mux, line)
		if got := [2]string{onlyRoute(t, s.In(PreviousBinary)), onlyRoute(t, s.In(PreviousLeader))}; got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
	m.Watch(PreviousBinary, nil)
	if s := send(m, mux, "GET /"); s.In(PreviousBinary).Routes != nil {
		t.Error("the view has not ended")
	}
}
