// Package apitest checks an HTTP API against its OpenAPI document, by validating every request and reply of a test. The
// validation runs in the command internal/testsupport/testtools/openapi.
package apitest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/leaderlast/leaderlast/internal/testsupport/tooltest"
)

// validator returns the validator process, which all tests of a test binary share.
var validator = sync.OnceValues(func() (*tooltest.Tool, error) { return tooltest.Start("openapi") })

// A Description is an OpenAPI document.
type Description struct {
	validator  *tooltest.Tool
	document   string
	prefix     string
	operations []Operation
}

// Load parses an OpenAPI document whose paths are served under prefix, and fails the test if it is invalid.
// Undocumented keys count as errors, although real clients must ignore them.
func Load(t testing.TB, text []byte, prefix string) *Description {
	t.Helper()
	tooltest.Need(t)
	tool, err := validator()
	if err != nil {
		t.Fatal(err)
	}
	d := &Description{validator: tool, document: string(text), prefix: prefix}
	if err := tool.Call("Operations", d.document, &d.operations); err != nil {
		t.Fatal("apitest: ", err)
	}
	return d
}

// Paths returns the methods of each path, sorted.
func (d *Description) Paths() map[string][]string {
	all := map[string][]string{}
	for _, op := range d.operations {
		all[op.Path] = append(all[op.Path], op.Method)
		slices.Sort(all[op.Path])
	}
	return all
}

// route returns the operation that describes r, and the parameters in its path.
func (d *Description) route(r *http.Request) (best Operation, values map[string]string, found bool) {
	path, ok := strings.CutPrefix(r.URL.Path, d.prefix)
	if !ok {
		return best, nil, false
	}
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	for _, op := range d.operations {
		if v, ok := match(op.Path, path); ok && op.Method == method && (!found || len(v) < len(values)) {
			best, values, found = op, v, true
		}
	}
	return best, values, found
}

// match reports whether path matches an OpenAPI path pattern, and returns the values of its {parameters}.
func match(pattern, path string) (map[string]string, bool) {
	want, got, values := strings.Split(pattern, "/"), strings.Split(path, "/"), map[string]string{}
	if len(want) != len(got) {
		return nil, false
	}
	for i, part := range want {
		if name, ok := strings.CutPrefix(part, "{"); ok {
			values[strings.TrimSuffix(name, "}")] = got[i]
		} else if part != got[i] {
			return nil, false
		}
	}
	return values, true
}

// Watch wraps next, and calls wrong for each reply that violates the OpenAPI document, and for each invalid request
// that succeeds.
func (d *Description) Watch(next http.Handler, wrong func(error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen := &recorder{ResponseWriter: w}
		op, values, found := d.route(r)
		if !found {
			if next.ServeHTTP(seen, r); seen.status < 400 && r.Method != http.MethodOptions {
				wrong(fmt.Errorf("%s %s is answered with %d, and not described", r.Method, r.URL, seen.status))
			}
			return
		}
		e := Exchange{Document: d.document, Operation: op, PathValues: values,
			Method: r.Method, URL: r.URL.String(), Header: r.Header.Clone()}
		unread := ""
		if op.TakesJSON && r.Body != nil { // any other body is left to the handler, which may refuse it unread
			var err error
			e.Body, err = io.ReadAll(r.Body)
			if err != nil {
				unread = err.Error()
			}
			r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(e.Body), iotest.ErrReader(cmp.Or(err, io.EOF))))
		}
		next.ServeHTTP(seen, r)
		e.Status, e.ReplyHeader, e.Reply = seen.status, seen.Header(), seen.body.Bytes()
		var v Verdict
		if err := d.validator.Call("Validate", e, &v); err != nil {
			wrong(fmt.Errorf("validate %s %s: %w", r.Method, r.URL, err))
		}
		if why := cmp.Or(unread, v.Request); why != "" && e.Status < 400 {
			wrong(fmt.Errorf("%s %s is answered with %d, and against the description: %s",
				r.Method, r.URL, e.Status, why))
		}
		if v.Reply != "" {
			wrong(fmt.Errorf("the reply to %s %s is not as described: %s", r.Method, r.URL, v.Reply))
		}
	})
}

// A recorder is a ResponseWriter that keeps a copy of the status and the body.
type recorder struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (r *recorder) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

func (r *recorder) Write(b []byte) (int, error) {
	r.body.Write(b)
	return r.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
