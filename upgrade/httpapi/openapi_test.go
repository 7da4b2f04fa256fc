package httpapi

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/apitest"
)

// Every route is described, and everything that is described is there.
func TestOpenAPIRoutes(t *testing.T) {
	d := apitest.Load(t, openAPI, "")
	h := &Handler{c: Config{Page: true}}
	h.routes = h.withPage(h.table())
	described := d.Paths()
	for path, res := range h.routes {
		if got, want := described["/"+path], slices.Sorted(maps.Keys(res.methods)); !slices.Equal(got, want) {
			t.Errorf("%s is described with the methods %q, and has %q", path, got, want)
		}
	}
	named := strings.NewReplacer("{digest}", "sha256:ab", "{name}", "NAME", "{key}", "KEY")
	for path, methods := range described {
		served := h.resource(named.Replace(strings.TrimPrefix(path, "/"))).methods
		if want := slices.Sorted(maps.Keys(served)); !slices.Equal(methods, want) {
			t.Errorf("%s is described with the methods %q, and serves %q", path, methods, want)
		}
	}
}

// The validator must detect deviations from the specification, or the other tests would prove nothing.
func TestOpenAPIValidatorDetectsDeviations(t *testing.T) {
	d := apitest.Load(t, openAPI, "")
	for _, c := range []struct {
		name, method, path, reply string
		status                    int
		wrong                     string
	}{
		{"as described", "GET", "/profiles", `[]`, 200, ""},
		{"another key", "GET", "/profiles/x", `{"Name":"x","Params":{"status":"a","transcript":[]},"New":1}`, 200, "New"},
		{"another type", "GET", "/profiles/x/params", `{"status":1,"transcript":[]}`, 200, "status"},
		{"another status", "POST", "/system/upgrade/run", ``, 200, "not as described"},
		{"a wrong query", "GET", "/system/upgrade/status?view=3", `{"Name":"x","Params":{"status":"a","transcript":[]}}`, 200, "against the description"},
		{"no such path", "GET", "/system/other", `{}`, 200, "not described"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var reported []string
			h := d.Watch(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(c.status)
				w.Write([]byte(c.reply))
			}), func(err error) { reported = append(reported, err.Error()) })
			h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(c.method, c.path, nil))
			if text := strings.Join(reported, "\n"); c.wrong == "" && text != "" || !strings.Contains(text, c.wrong) {
				t.Errorf("it says %q, want %q", text, c.wrong)
			}
		})
	}
}
