package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// drainable is an Upgrader in which the drain of the member "slow" is pending, and any other succeeds.
type drainable struct{ *fake }

func (f drainable) Drain(_ context.Context, o api.DrainOptions) error {
	if o.Member == "slow" {
		return &upgrade.Refusal{Kind: upgrade.Busy, Reason: reasons.DrainPending, Message: "slow is busy"}
	}
	return f.called(fmt.Sprintf("drain %q %v %t %q %t %s", o.Member, o.Skip, o.AllowOutage, o.Follows, o.Withdraw, o.Note.Reason))
}

func TestDrainRoute(t *testing.T) {
	const path = "/api/v3/system/upgrade/drain"
	for _, c := range []struct {
		name, rights, query, body string
		status                    int
		call                      string
	}{
		{name: "only a member", rights: "run", body: `{"member":"m2"}`, status: 204, call: `drain "m2" [] false "" false why`},
		{name: "no body", rights: "run", status: 422},
		{name: "no member", rights: "run", body: `{"member":"","withdraw":true}`, status: 422},
		{name: "all options", rights: "run", status: 204, call: `drain "m2" [busy] true "none" true why`,
			body: `{"member":"m2","skip":["busy"],"allow_outage":true,"follows":"none","withdraw":true}`},
		{name: "pending", rights: "run", body: `{"member":"slow"}`, status: 429},
		{name: "the key of a restart", rights: "run", body: `{"members":["m2"]}`, status: 422},
		{name: "a member in the query", rights: "run", query: "?member=m2", status: 422},
		{name: "without the right", rights: "status stage abort", status: 403},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := staged()
			r := do(granting(t, drainable{f}, c.rights), "POST", path+c.query, c.body, "Upgrade-Reason", "why")

			if r.StatusCode != c.status || strings.Join(f.seen(), ";") != c.call {
				t.Errorf("status %d, calls %q", r.StatusCode, f.seen())
			}
			if asksAgain := r.Header.Get("Retry-After") != ""; asksAgain != (c.status == 429) {
				t.Errorf("Retry-After is %q", r.Header.Get("Retry-After"))
			}
		})
	}
}

func TestClientDrainNeedsAMember(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent) // as 0.7.0 does, for itself
	}))
	defer server.Close()
	client, err := httpapi.NewClient(httpapi.ClientConfig{Servers: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}

	var refusal *api.Refusal
	err = client.Drain(t.Context(), api.DrainOptions{})
	if !errors.As(err, &refusal) || refusal.Reason != httpapi.ReasonBadRequest {
		t.Errorf("got %v, want a refusal", err)
	}
}
