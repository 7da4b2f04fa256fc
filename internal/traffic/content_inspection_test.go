package traffic

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// fetch serves one request with h over a real connection, and returns the client's body and the Outline.
func fetch(t *testing.T, m *Meter, method string, h http.HandlerFunc) (string, *Outline) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.Serve(h, w, r) }))
	r, _ := http.NewRequest(method, server.URL, nil)
	var body []byte
	if resp, err := server.Client().Do(r); err == nil {
		body, _ = io.ReadAll(resp.Body)
		resp.Body.Close()
	}
	server.Close() // waits for the handler
	for _, c := range m.Take().Routes {
		if c.Outline != nil {
			return string(body), c.Outline
		}
	}
	return string(body), nil
}

func TestEveryWayOfWritingIsInspected(t *testing.T) {
	readFrom := func(w io.Writer, s string) { io.Copy(w, struct{ io.Reader }{strings.NewReader(s)}) }
	for name, write := range map[string]func(w io.Writer, s string){
		"WriteString":        func(w io.Writer, s string) { io.WriteString(w, s) },
		"ReadFrom":           readFrom,
		"after an empty one": func(w io.Writer, s string) { readFrom(w, ""); readFrom(w, s) },
		"after a flush":      func(w io.Writer, s string) { w.(http.Flusher).Flush(); w.Write([]byte(s)) },
		"in chunks, as a proxy": func(w io.Writer, s string) {
			for chunk := range slices.Chunk([]byte(s), len(s)/2) {
				w.Write(chunk)
				w.(http.Flusher).Flush()
			}
		},
		"with a reused buffer": func(w io.Writer, s string) { p := []byte(s); w.Write(p[:3]); w.Write(p[3:]); clear(p) },
	} {
		for _, size := range []int{20, baselineBytes, 3 * baselineBytes} {
			body := `{"a":"` + strings.Repeat("x", size-8) + `"}`
			key := keyTrait(0, []byte("a"))
			want := &Outline{
				Traits: []Trait{HasBody, typeTrait("text/plain"), key, key.As(HasValue)}, Untyped: true, HidesKeys: size >= baselineBytes,
			}
			if size > baselineBytes {
				want.CutKey = key
			}
			sent, got := fetch(t, New(), "GET", func(w http.ResponseWriter, _ *http.Request) { write(w, body) })
			if diff := cmp.Diff(want, got); diff != "" || sent != body {
				t.Errorf("%s: %d of %d bytes arrived\n%s", name, len(sent), size, diff)
			}
		}
	}
}

func TestEndlessStreamIsInspected(t *testing.T) {
	for body, hides := range map[string]bool{`{"a":1}`: false, `[{"a":null},`: true} {
		synctest.Test(t, func(t *testing.T) {
			m := New()
			m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Write([]byte(body))
				time.Sleep(streamTime)
				w.(http.Flusher).Flush()
				if o := m.Take().Routes["GET /"].Outline; o == nil || o.HidesKeys != hides || o.HidesValues != hides {
					t.Errorf("%s: %+v", body, o)
				}
			}), &stubWriter{}, request("GET", "/"))
		})
	}
}

func TestResponsesThatAreNotInspected(t *testing.T) {
	off := New()
	off.DisableInspection()
	for name, c := range map[string]struct {
		meter   *Meter
		method  string
		handler http.HandlerFunc
	}{
		"turned off": {off, "GET", status(200)},
		"HEAD":       {New(), "HEAD", status(200)},
		"a range":    {New(), "GET", status(206)},
		"cached":     {New(), "GET", status(304)},
		"rejected":   {New(), "GET", status(404)},
		"the library's own": {New(), "GET", func(w http.ResponseWriter, r *http.Request) {
			Ignore(r.Context())
			io.WriteString(w, "{}")
			w.(http.Flusher).Flush()
		}},
		"aborted": {New(), "GET", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "{")
			panic(http.ErrAbortHandler)
		}},
	} {
		if _, o := fetch(t, c.meter, c.method, c.handler); o != nil {
			t.Errorf("%s: %+v", name, o)
		}
	}
}

func TestInspectionReachesEveryClient(t *testing.T) {
	m, bodies := New(), map[bool]int{}
	for range 100 {
		m.Serve(status(204), &stubWriter{}, request("GET", "/"))
		serving(m, request("GET", "/"), 200)()
		bodies[slices.Contains(m.Take().Routes["GET /"].Outline.Traits, HasBody)]++
	}
	if bodies[false] < 10 || bodies[true] < 10 {
		t.Errorf("inspected with a body: %v", bodies)
	}
}
