package httpapi_test

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// Callers without RightRun learn what is wrong on a server, but not its paths, file owners or processes.
func TestMachineDetailsRequireRunPermission(t *testing.T) {
	check := api.Check{ID: "dir-writable", Member: "m1", Result: api.Fail, Title: "The server cannot create files beside its own program.",
		Seen: "/opt/secret belongs to joe", Fix: api.Fix{Text: "Move /opt/secret away.", Command: "mv /opt/secret /tmp", Where: "m1"}}
	full := &os.PathError{Op: "write", Path: "/opt/secret/.tmp-1", Err: syscall.ENOSPC}
	for name, ask := range map[string]func(*fake) (method, path string){
		"check": func(f *fake) (string, string) { f.checks = []api.Check{check}; return "GET", "check" },
		"plan":  func(f *fake) (string, string) { f.checks = []api.Check{check}; return "GET", "plan" },
		"a refusal": func(f *fake) (string, string) {
			f.fail = &upgrade.Refusal{Kind: upgrade.NoSpace, Reason: "NoSpace", Message: "no room", Checks: []api.Check{check}, Err: full}
			return "GET", "check"
		},
		"a message": func(f *fake) (string, string) {
			f.fail = &upgrade.Refusal{Kind: upgrade.NoSpace, Reason: "StoreFull", Message: "There is not enough room in /opt/secret. 1 MB free"}
			return "GET", "check"
		},
		"what the checks have seen": func(f *fake) (string, string) {
			f.fail = &upgrade.Refusal{Kind: upgrade.NotReady, Reason: "PrerequisiteFailed", Checks: []api.Check{check},
				Message: "dir-writable on m1: " + check.Title + " (" + check.Seen + ")", Remedy: check.Fix.Text + " Run: " + check.Fix.Command}
			return "GET", "check"
		},
		"the transcript": func(f *fake) (string, string) {
			f.record.Add(time.Now(), "m1", "run.failed", "m1 cannot write /opt/secret/x: no space")
			f.record.Add(time.Now(), "m1", "run.failed", "m1 is not ready: file-writable on m1: It may not be replaced (it belongs to secret (1001)); nobody was touched")
			return "GET", "status?view=2"
		},
		"the profile": func(f *fake) (string, string) {
			f.record.Add(time.Now(), "m1", "run.failed", "m1 cannot write /opt/secret/x: no space")
			return "GET", "status"
		},
		"a failure": func(f *fake) (string, string) { f.fail = full; return "GET", "check" },
		"a failed move": func(f *fake) (string, string) {
			f.fail = errors.Join(&os.LinkError{Op: "rename", Old: "/opt/secret/a", New: "/opt/secret/b", Err: fs.ErrPermission})
			return "GET", "check"
		},
	} {
		for _, may := range []bool{true, false} {
			f := staged()
			c := config(f)
			c.Authorize = func(_ *http.Request, r httpapi.Right) error {
				if may || r == httpapi.RightStatus {
					return nil
				}
				return errors.New("you may not")
			}
			method, path := ask(f)
			body := text(t, do(handler(t, c), method, "/api/v3/system/upgrade/"+path, ""))
			if strings.Contains(body, "secret") != may {
				t.Errorf("%s, may run: %v: %s", name, may, body)
			}
		}
	}
}

// Read-only callers see why an archive is refused, since that reveals nothing about the server.
func TestReadOnlyCallersSeeWhyAnArchiveIsRefused(t *testing.T) {
	f := staged()
	f.checks = []api.Check{{ID: "archive-expiry", Member: "m1", Severity: api.Blocker, Result: api.Fail, Title: "This server does not take the archive.",
		Reason: "Expired", Seen: "it expired on 2026-01-02 (Expired)", Fix: api.Fix{Text: "use a newer release", Where: "m1"}}}
	c := config(f)
	c.Authorize = func(_ *http.Request, r httpapi.Right) error {
		if r == httpapi.RightStatus {
			return nil
		}
		return errors.New("you may not")
	}
	body := text(t, do(handler(t, c), "GET", "/api/v3/system/upgrade/check", ""))
	for _, want := range []string{"it expired on 2026-01-02", "use a newer release"} {
		if !strings.Contains(body, want) {
			t.Errorf("%q is not in %s", want, body)
		}
	}
}

// A check starts the new binary only for callers who could install it. A peer's check covers only the member that it
// asks.
func TestCheckProbes(t *testing.T) {
	head := `{"Sums":""}`
	for name, c := range map[string]struct {
		method, path, body string
		right              httpapi.Right // the caller's additional permission
		want               api.CheckOptions
	}{
		"who may run":   {"GET", "check?probe=1", "", httpapi.RightRun, api.CheckOptions{Probe: true}},
		"plan":          {"GET", "plan?probe=1", "", httpapi.RightRun, api.CheckOptions{Probe: true}},
		"who may look":  {"GET", "check?probe=1", "", "", api.CheckOptions{}},
		"not asked for": {"GET", "check", "", httpapi.RightRun, api.CheckOptions{}},
		"not here":      {"POST", "check", head, httpapi.RightRun, api.CheckOptions{}},
		"a member":      {"POST", "peer/check?probe=1&skip=container", "", httpapi.RightPeer, api.CheckOptions{Here: true, Probe: true, Skip: []string{"container"}}},
		"an automatic rollback": {"POST", "peer/check?rollback=1&unattended=1", "", httpapi.RightPeer,
			api.CheckOptions{Here: true, Rollback: "1", Unattended: true}},
		"a member, no word": {"POST", "peer/check", head, httpapi.RightPeer, api.CheckOptions{Here: true}},
	} {
		f := staged()
		conf := config(f)
		conf.Authorize = func(_ *http.Request, r httpapi.Right) error {
			if r == httpapi.RightStatus || r == c.right {
				return nil
			}
			return errors.New("not allowed")
		}
		resp := do(handler(t, conf), c.method, "/api/v3/system/upgrade/"+c.path, c.body)
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", name, text(t, resp))
		}
		got := f.check
		if (got.Head != nil) != (c.body != "") {
			t.Errorf("%s: the head is %v", name, got.Head)
		}
		got.Head = nil
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
	f := staged()
	conf := config(f)
	conf.Authorize = func(_ *http.Request, r httpapi.Right) error {
		if r == httpapi.RightPeer {
			return errors.New("no member")
		}
		return nil
	}
	if resp := do(handler(t, conf), "POST", "/api/v3/system/upgrade/peer/check", ""); resp.StatusCode != http.StatusForbidden || len(f.seen()) != 0 {
		t.Errorf("somebody who is no member: %s, %q", resp.Status, f.seen())
	}
}

func TestPlanHidesThePathOfTheData(t *testing.T) {
	f := newShown(pageStates()["staged"])
	f.setPlan(api.PlanReport{Data: []string{"/srv/pay roll/db is copied"}}, nil)
	cfg := config(f.fake)
	cfg.Upgrader, cfg.Authorize = f, func(_ *http.Request, right httpapi.Right) error {
		return map[httpapi.Right]error{httpapi.RightRun: errors.New("read-only")}[right]
	}
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, handler(t, cfg)).URL}, Retries: -1})
	plan, err := c.Plan(t.Context(), api.CheckOptions{})
	if err != nil || len(plan.Data) != 1 || strings.Contains(plan.Data[0], "roll") {
		t.Errorf("%q, %v", plan.Data, err)
	}
}
