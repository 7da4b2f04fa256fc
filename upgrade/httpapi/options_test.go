package httpapi_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

func TestNoOptionIsIgnored(t *testing.T) {
	refused := func(request, body, names string) {
		t.Helper()
		f := staged()
		method, path, _ := strings.Cut(request, " ")
		r := do(handler(t, config(f)), method, "/api/v3/system/upgrade"+path, body)
		if message := text(t, r); r.StatusCode != 422 || !strings.Contains(message, names) || len(f.seen()) > 0 {
			t.Errorf("%s %s: called %v, want %s in %s", request, body, f.seen(), names, message)
		}
	}
	for _, request := range []string{"POST ", "POST /stage", "DELETE /stage", "POST /run", "POST /exec", "POST /pause", "POST /resume",
		"POST /retry", "POST /rollback", "POST /commit", "POST /latest", "POST /auto",
		"GET /check", "POST /check", "GET /plan", "POST /plan"} {
		refused(request+"?dry_run=1", "", "dry_run")
		refused(request+"?skip=5%", "", "cannot be read")
		refused(request+"?skip=a;plan=b", "", "cannot be read")
		if !strings.Contains("POST /stage POST /latest POST /auto", request) { // an archive, and no feed
			refused(request, `{"dry_run":true}`, "dry_run")
		}
	}
	refused("POST /run?pause_after=1", "", "JSON body")
	refused("POST /latest?version=1.0.0", "", "JSON body")
	refused("POST /retry", `{"rollout":{"waves":"2"}}`, "rollout")
	refused("POST /run", `{"now":true}`, "now")
	refused("POST /rollback", `{"pause_after":1}`, "pause_after")
	refused("POST /exec?plan=a", "", "plan")
	refused("POST /retry?to=1.0.0", "", `\"to\"`)
	refused("POST /run?plan=a&plan=b", "", "plan is in the query more than once")
	refused("POST /rollback?to=1.0.0", `{"to":"0.9.0"}`, "0.9.0")
}

func TestRequestsOfKnownClientsAreAccepted(t *testing.T) {
	h := handler(t, config(staged()))
	for request, body := range map[string]string{
		"POST /run?plan=a&skip=a&skip=b&forget=a&forget=b&allow-outage&token=x": "",
		"POST /retry?skip=a&forget=b&allow-outage=1&access_token=x":             "",
		"POST /rollback?to=1&forget=a&now=1&restore-data=0&skip=a":              `{"to":"1"}`,
		"POST /stage?skip=a&forget=b&replace=r0":                                "x",
		"GET /plan?probe=1&replace=r&bake-time=1h&waves=1&by-zone=1&max-down=1": "",
		"POST /commit":                "{}",
		"POST /peer/check?newer=1":    `{"newer":1}`,
		"GET /status?view=2&nocache=": "",
	} {
		method, path, _ := strings.Cut(request, " ")
		if r := do(h, method, "/api/v3/system/upgrade"+path, body); r.StatusCode > 299 {
			t.Errorf("%s: %s", request, text(t, r))
		}
	}
}

type limited struct {
	*fake
	most int64
}

func (l limited) MaxArchive() int64 { return l.most }

func TestTooLargeNamesTheLimitThatRefuses(t *testing.T) {
	const gib = 1 << 30
	for name, c := range map[string]struct {
		maxArchive, maxUpload, size int64
		route, has, lacks           string
	}{
		"MaxArchive":        {100, 0, gib, "stage", "100 bytes", "MaxUpload"},
		"above a raised":    {gib, 0, gib + 1, "stage", "Config.MaxArchive", "MaxUpload"},
		"below a raised":    {gib, 0, gib, "stage", "ended early", "Max"},
		"a lower MaxUpload": {gib, 100, 101, "stage", "MaxUpload", "JSON"},
		"options":           {gib, 0, 1 << 20, "run", "65536 bytes", "Max"},
	} {
		h := handler(t, httpapi.Config{Upgrader: limited{staged(), c.maxArchive}, Authorize: config(nil).Authorize, MaxUpload: c.maxUpload})
		r, w := httptest.NewRequest("POST", "/api/v3/system/upgrade/"+c.route, strings.NewReader("x")), httptest.NewRecorder()
		r.ContentLength = c.size
		if h.ServeHTTP(w, r); !strings.Contains(w.Body.String(), c.has) || strings.Contains(w.Body.String(), c.lacks) {
			t.Errorf("%s: %s", name, w.Body)
		}
	}
}
