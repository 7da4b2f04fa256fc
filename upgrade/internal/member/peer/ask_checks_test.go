package peer_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// headOf returns the part of an archive that the check command sends before an upload.
func headOf(t *testing.T, text []byte) *archive.Head {
	t.Helper()
	head, err := archive.ReadHead(bytes.NewReader(text), int64(len(text)))
	if err != nil {
		t.Fatal(err)
	}
	return &head
}

// A problem on one machine is reported before the run, whichever member is asked.
func TestCheckAsksEveryMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other, err := archive.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		c := CrowdWith(t, func(id string, c *upgrade.Config) {
			switch id {
			case "m2":
				c.Keys = []archive.PublicKey{other.Public()}
			case "m3":
				c.Restart.Check = func(context.Context, string) error { return errors.New("no way to restart here") }
			}
		}, "m1", "m2", "m3")
		opt := api.CheckOptions{Head: headOf(t, c.Release("1.1.0", 1000).Bytes)}
		for id, m := range c.Members {
			r, err := m.Check(t.Context(), opt)
			if err != nil {
				t.Fatal(err)
			}
			if k := CheckOf(r.Checks, "m3", "restart-method"); r.Ready || k.Result != api.Fail ||
				!strings.Contains(k.Seen, "no way to restart here") {
				t.Errorf("%s says of m3: %+v, ready %v", id, k, r.Ready)
			}
			if k := CheckOf(r.Checks, "m2", "archive-signature"); k.Result != api.Fail || k.Fix.Where != "m2" {
				t.Errorf("%s says of m2: %+v", id, k)
			}
			if k := CheckOf(r.Checks, "m1", "binary-path"); k.Result != api.Pass {
				t.Errorf("%s says of m1: %+v", id, k)
			}
			if k := CheckOf(r.Checks, "", "members-own"); k.Result != api.Pass {
				t.Errorf("%s: %+v", id, k)
			}
		}
		r, err := c.Members["m1"].Check(t.Context(), api.CheckOptions{Skip: []string{"restart-method"}})
		if k := CheckOf(r.Checks, "m3", "restart-method"); err != nil || k.Result != api.Skipped || !r.Ready {
			t.Errorf("without an archive, and that skipped: %+v, %v, %v", k, r.Ready, err)
		}
	})
}

// withoutCheckRoute makes the server at addr respond as if it had no route for checks.
func withoutCheckRoute(addr string) func(*http.Request, *http.Response) {
	return func(r *http.Request, resp *http.Response) {
		if strings.HasSuffix(r.URL.Path, "/peer/check") && "http://"+r.URL.Host == addr {
			resp.Body.Close()
			resp.StatusCode, resp.Body = http.StatusNotFound, io.NopCloser(strings.NewReader(`{"Type":"NotFound"}`))
		}
	}
}

// A member that gives no results is named, but does not fail the check.
func TestCheckNamesAMemberWithoutResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := CrowdWith(t, func(id string, c *upgrade.Config) {
			if id == "m3" {
				c.Ready = func(context.Context) error { return errors.New("no database") }
			}
		}, "m1", "m2", "m3")
		m1 := c.Members["m1"]
		m1.Wire.Set(nil, withoutCheckRoute(c.Members["m3"].Srv.URL))
		r, err := m1.Check(t.Context(), api.CheckOptions{})
		if err != nil {
			t.Fatal(err)
		}
		k := CheckOf(r.Checks, "", "members-own")
		if k.Result != api.NotRun || !strings.HasPrefix(k.Title, "m3 runs its checks") ||
			!strings.HasPrefix(k.Seen, "m3 has not reported its check results") {
			t.Errorf("%+v", k)
		}
		if CheckOf(r.Checks, "m2", "binary-path").Result != api.Pass || CheckOf(r.Checks, "m3", "binary-path").ID != "" {
			t.Error("not as asked")
		}
		if k := CheckOf(r.Checks, "m3", "server-ready"); k.Result != api.Fail || r.Ready {
			t.Errorf("whether it is ready it says all the same: %+v", k)
		}
	})
}

// Members that are asked at the same moment do not wait for each other.
func TestChecksOfAllAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2", "m3")
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var all sync.WaitGroup
		for id, m := range c.Members {
			for _, outage := range []bool{false, true} {
				all.Go(func() {
					r, err := m.Check(ctx, api.CheckOptions{AllowOutage: outage})
					if err != nil || CheckOf(r.Checks, "", "members-own").Result != api.Pass {
						t.Errorf("%s: %+v, %v", id, CheckOf(r.Checks, "", "members-own"), err)
					}
				})
			}
		}
		all.Wait()
	})
}

// The check reports why a member is unreachable.
func TestCheckExplainsUnreachableMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2", "m3")
		c.Members["m3"].Srv.Close()
		c.Sim.SetHealthy("m3", false)
		r, err := c.Members["m1"].Check(t.Context(), api.CheckOptions{})
		want := "m3: nothing listens at " + strings.TrimPrefix(c.Members["m3"].Srv.URL, "http://")
		if k := CheckOf(r.Checks, "", "members-healthy"); err != nil || k.Result != api.Fail || k.Seen != want ||
			!strings.HasSuffix(k.Fix.Text, " permanently removed, continue without it: --forget m3") {
			t.Errorf("%+v, %v\nwant %s", k, err, want)
		}
	})
}

// On request, a check probes the new binary on every member, so that a start does not refuse what the check has passed.
func TestCheckProbesTheNewBinary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2", "m3")
		if _, err := c.Stage("m1", c.Release("1.1.0", 1000)); err != nil { // its binary cannot run
			t.Fatal(err)
		}
		for _, probe := range []bool{false, true} {
			r, err := c.Members["m2"].Check(t.Context(), api.CheckOptions{Probe: probe})
			if err != nil || r.Ready == probe {
				t.Errorf("probe %v: ready %v, %v", probe, r.Ready, err)
			}
			want := api.NotRun
			if probe {
				want = api.Fail
			}
			for id := range c.Members {
				if k := CheckOf(r.Checks, id, "new-program-starts"); k.Result != want {
					t.Errorf("probe %v, %s: %+v", probe, id, k)
				}
			}
		}
		if _, err := c.Members["m2"].Start(t.Context(), upgrade.StartOptions{}); err == nil {
			t.Error("a start finds nothing wrong")
		}
	})
}
