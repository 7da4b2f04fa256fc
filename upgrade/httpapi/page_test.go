package httpapi_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

func pageConfig(change func(*httpapi.Config)) httpapi.Config {
	c := config(staged())
	c.Page = true
	if change != nil {
		change(&c)
	}
	return c
}

func TestPageHeaders(t *testing.T) {
	h := handler(t, pageConfig(func(c *httpapi.Config) {
		c.Authorize = func(*http.Request, httpapi.Right) error { return httpapi.ErrUnauthenticated }
		c.Origins = []string{"https://m2.example:9112", "https://m3.example:9113"}
	}))
	r := do(h, "GET", "/api/v3/system/upgrade/", "")
	file := []byte(text(t, r))
	if r.StatusCode != 200 || r.Header.Get("Content-Type") != "text/html; charset=utf-8" {
		t.Errorf("%s, %q, %.200s", r.Status, r.Header.Get("Content-Type"), file)
	}
	policy := r.Header.Get("Content-Security-Policy")
	for _, tag := range []string{"script", "style"} {
		all := regexp.MustCompile(`(?s)<`+tag+`[^>]*>(.*?)</`+tag+`>`).FindAllSubmatch(file, -1)
		if len(all) != 1 {
			t.Fatalf("the page has %d elements %s", len(all), tag)
		}
		sum := sha256.Sum256(all[0][1])
		if want := tag + "-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"; !strings.Contains(policy, want) {
			t.Errorf("the policy is %s\nwant %s in it", policy, want)
		}
	}
	if !strings.Contains(policy, "connect-src 'self' https:;") || strings.Contains(policy, "example") {
		t.Errorf("it may ask its own server and other members, and tells nobody where those are: %s", policy)
	}
	if foreign := regexp.MustCompile(`(?i)https?://|(src|href|action)\s*=\s*"[^d]|\son[a-z]+="|style="|innerHTML|eval\(`).FindAll(file, -1); foreign != nil {
		t.Errorf("the page has %q in it", foreign)
	}
	if r := do(h, "GET", "/api/v3/system/upgrade", ""); r.StatusCode != 405 {
		t.Errorf("without the slash, for who is no browser: %s", r.Status)
	}
	if r := do(h, "GET", "/api/v3/system/upgrade", "", "Accept", "text/html,*/*;q=0.8"); r.StatusCode != 307 || r.Header.Get("Location") != "upgrade/" {
		t.Errorf("without the slash: %s to %q", r.Status, r.Header.Get("Location"))
	}
	if r := do(handler(t, config(staged())), "GET", "/api/v3/system/upgrade/", ""); r.StatusCode != 404 {
		t.Errorf("where nobody has turned it on: %s", r.Status)
	}
}

// Every verb that a status may offer has a button.
func TestPageKnowsAllVerbs(t *testing.T) {
	file := []byte(text(t, do(handler(t, pageConfig(nil)), "GET", pageAt, "")))
	for _, verb := range permittedVerbs(t, nil) {
		if !regexp.MustCompile(`(?m)^  \w+: \{ label: .*needs: .*'` + verb + `'`).Match(file) {
			t.Errorf("there is no button for %s", verb)
		}
	}
}

// permittedVerbs returns the actions that the status lists for a caller who lacks the given permissions.
func permittedVerbs(t *testing.T, lacks []httpapi.Right) []string {
	t.Helper()
	c := pageConfig(nil)
	c.Authorize = func(_ *http.Request, right httpapi.Right) error {
		if slices.Contains(lacks, right) {
			return errors.New("not this one")
		}
		return nil
	}
	var s struct{ May []string }
	if err := json.Unmarshal([]byte(text(t, do(handler(t, c), "GET", "/api/v3/system/upgrade/status?view=2", ""))), &s); err != nil {
		t.Fatal(err)
	}
	return s.May
}

func TestStatusListsPermittedActions(t *testing.T) {
	for _, c := range []struct {
		lacks []httpapi.Right
		want  string
	}{
		{nil, "stage start resume retry rollback commit unstage pause rollback-now"},
		{[]httpapi.Right{httpapi.RightAbort}, "stage start resume retry rollback commit pause"},
		{[]httpapi.Right{httpapi.RightRun}, "stage unstage pause"},
		{[]httpapi.Right{httpapi.RightStage, httpapi.RightRun, httpapi.RightAbort}, ""},
	} {
		if got := strings.Join(permittedVerbs(t, c.lacks), " "); got != c.want {
			t.Errorf("without %q: %q, want %q", c.lacks, got, c.want)
		}
	}
}

// Only the pages of other members may send cross-origin requests.
func TestPageOfAnotherMember(t *testing.T) {
	const member = "https://127.0.0.1:9112"
	h := handler(t, pageConfig(func(c *httpapi.Config) { c.Origins = []string{member} }))
	for _, c := range []struct {
		method, origin string
		status         int
		allowed        string
	}{
		{"OPTIONS", member, 204, member},
		{"GET", member, 200, member},
		{"POST", member, 202, member},
		{"OPTIONS", "https://evil.example", 405, ""},
		{"GET", "https://evil.example", 200, ""}, // the browser hides the response from the page
		{"POST", "https://evil.example", 403, ""},
	} {
		path := map[string]string{"POST": "run"}[c.method]
		if path == "" {
			path = "status"
		}
		r := do(h, c.method, "/api/v3/system/upgrade/"+path, "", "Origin", c.origin, "Sec-Fetch-Site", "cross-site", "Access-Control-Request-Method", "GET")
		if got := r.Header.Get("Access-Control-Allow-Origin"); r.StatusCode != c.status || got != c.allowed {
			t.Errorf("%s from %s: %s, allowed is %q", c.method, c.origin, r.Status, got)
		}
	}
}

// A connection that a browser keeps open and idle makes the next restart wait.
func TestBrowserKeepsOneConnection(t *testing.T) {
	h := handler(t, pageConfig(nil))
	for path, method := range map[string]string{"run": "POST", "history": "GET", "": "GET"} {
		if r := do(h, method, pageAt+path, "", "Sec-Fetch-Site", "same-origin"); r.Header.Get("Connection") != "close" {
			t.Errorf("%s %q of a browser: %v", method, path, r.Header)
		}
	}
	if r := do(h, "POST", "/api/v3/system/upgrade/run", ""); r.Header.Get("Connection") != "" {
		t.Errorf("no browser: %v", r.Header)
	}
	if r := do(h, "GET", "/api/v3/system/upgrade/status", "", "Sec-Fetch-Site", "same-origin"); r.Header.Get("Connection") != "" {
		t.Errorf("who looks stays: %v", r.Header)
	}
}
