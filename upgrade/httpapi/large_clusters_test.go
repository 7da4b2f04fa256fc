package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

const mostMembers = 20_000

func longID(i int) string { return fmt.Sprintf("%064d", i) }

// A reporting is a pageFake that also returns a check report.
type reporting struct {
	*pageFake
	report api.CheckReport
}

func (r reporting) Check(context.Context, api.CheckOptions) (api.CheckReport, error) {
	return r.report, nil
}

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A real member's data is copied for every member of a large fleet.
func TestAnswersOfTheLargestFleetCanBeRead(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var status api.Status
	var plan api.PlanReport
	var checks []api.Check
	synctest.Test(t, func(t *testing.T) {
		f := enginetest.Upgraded(t, "m1", "m2", "m3")
		enginetest.Stage(t, f.At("m1"), "1.2.0")
		report, err := f.At("m1").Check(f.Ctx, api.CheckOptions{})
		f.Must(err)
		checks = slices.DeleteFunc(report.Checks, func(c api.Check) bool { return c.Member != "m2" })
		plan, err = f.At("m1").Plan(f.Ctx, api.CheckOptions{})
		f.Must(err)
		status, err = f.At("m1").Status(f.Ctx)
		f.Must(err)
	})
	member, step, report := status.Members[1], plan.Steps[0], api.CheckReport{Ready: true}
	member.Zone, member.Data = "eu-central-1a", &api.StatusData{Path: "/var/lib/provd/data",
		Copies: []api.DataFile{{Path: "/var/lib/provd/.data.copy-1.0.0", Version: "1.0.0", Written: at}}}
	warning := api.Check{ID: "next-start", Severity: api.Warning, Result: api.Fail, Title: strings.Repeat("t", 100),
		Seen: strings.Repeat("s", 200), Why: strings.Repeat("w", 100), Fix: api.Fix{Text: strings.Repeat("f", 200)}}
	status.Members, status.Rollback.Members, plan.Steps, plan.Problems = nil, nil, nil, nil
	for i := range mostMembers {
		id := longID(i)
		member.ID, member.URL, step.Member, step.Addr, warning.Member = id, "https://"+id, id, "https://"+id, id
		status.Members, status.Rollback.Members = append(status.Members, member), append(status.Rollback.Members, id)
		plan.Steps, plan.Problems = append(plan.Steps, step), append(plan.Problems, warning)
		if i > 1000 { // the size of the rest is extrapolated
			continue
		}
		report.Members, report.Checks = append(report.Members, api.MemberBrief{ID: id}), append(report.Checks, warning)
		for _, c := range checks {
			c.Member = id
			report.Checks = append(report.Checks, c)
		}
	}
	f := reporting{newShown(status), report}
	f.setPlan(plan, nil)
	h, size := handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = f })), 0
	c := client(t, httpapi.ClientConfig{Servers: []string{"http://m1"}, Timeout: time.Hour,
		HTTP: &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			size = w.Body.Len()
			return w.Result(), nil
		})}})
	if got, err := c.Status(t.Context()); err != nil || len(got.Members) != mostMembers {
		t.Errorf("the status has %d members: %v", len(got.Members), err)
	}
	if got, err := c.Plan(t.Context(), api.CheckOptions{}); err != nil || len(got.Steps) != mostMembers {
		t.Errorf("the plan has %d steps: %v", len(got.Steps), err)
	}
	got, err := c.Check(t.Context(), api.CheckOptions{})
	failed := func(all []api.Check) int {
		return len(slices.DeleteFunc(slices.Clone(all), func(c api.Check) bool { return c.Result != api.Fail }))
	}
	if err != nil || failed(got.Checks) != failed(report.Checks) || len(got.Checks) != failed(got.Checks)+len(report.Members) {
		t.Errorf("%d checks, of which %d fail; want one more for each member than %d: %v",
			len(got.Checks), failed(got.Checks), failed(report.Checks), err)
	}
	if whole := size / len(report.Members) * mostMembers; whole > 64<<20 {
		t.Errorf("the checks of %d members would take %d bytes", mostMembers, whole)
	}
}

func TestWatchOfALargeFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := api.Status{Status: "working", ObservedBy: "m0", Run: &api.StatusRun{ID: "r1"}}
		for i := range 1000 {
			s.Members = append(s.Members, api.StatusMember{ID: fmt.Sprint("m", i), URL: fmt.Sprint("http://m", i), Healthy: i > 500})
		}
		var others []string
		began := time.Now()
		c := client(t, httpapi.ClientConfig{Servers: []string{"http://m0"}, HTTP: &http.Client{
			Transport: transport(func(r *http.Request) (*http.Response, error) {
				if r.URL.Host != "m0" {
					others = append(others, r.URL.Host)
				}
				s.Revision++
				if s.Revision > 5 {
					return refused(r)
				}
				body, _ := json.Marshal(s)
				return reply(r, http.StatusOK, string(body)), nil
			})}})
		for e := range c.Watch(t.Context(), httpapi.WatchOptions{}) {
			if e.Type == httpapi.EventRetry {
				break
			}
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("five changes were read in %v of simulated time", took)
		}
		if len(others) != 20 || others[0] != "m501" {
			t.Errorf("asked %d other members in one round, first %q", len(others), others[:min(len(others), 1)])
		}
	})
}
