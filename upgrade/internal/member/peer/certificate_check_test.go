package peer_test

import (
	"crypto/tls"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// A certificate that may expire during the run blocks it, and one that expires soon causes a warning. An automatically
// renewed certificate passes, however short its lifetime.
func TestCertificateCheck(t *testing.T) {
	const day, run = 24 * time.Hour, 3 * time.Hour
	now := time.Now().UTC()
	far := now.Add(300 * day).Format(time.DateOnly)
	for name, c := range map[string]struct {
		life, left time.Duration
		result     api.Result
		severity   api.Severity
		text       string
	}{
		"new":                     {365 * day, 300 * day, api.Pass, api.Warning, far},
		"within two weeks":        {365 * day, 13 * day, api.Fail, api.Warning, "The certificate of m3 expires soon."},
		"a month, three weeks on": {30 * day, 9 * day, api.Pass, api.Warning, "in use is valid until"},
		"a month, nearly over":    {30 * day, 5 * day, api.Fail, api.Warning, "expires soon"},
		"over during the run":     {30 * day, 2 * time.Hour, api.Fail, api.Blocker, "up to 3h"},
		"over":                    {30 * day, -time.Minute, api.Fail, api.Blocker, "The certificate of m3 has expired."},
		"renewed every hour":      {time.Hour, 20 * time.Minute, api.Pass, api.Warning, "in use is valid until"},
		"an hour, not renewed":    {time.Hour, 5 * time.Minute, api.Fail, api.Blocker, "may expire before"},
	} {
		end := now.Add(c.left)
		srv, client := certified(t, end.Add(-c.life), end)
		others := peer.NewOthers("m1", peer.NewClient(client, ""), nil, nil)
		checks := others.CheckCertificates(t.Context(), []cluster.Member{{ID: "m3", Addr: srv.URL}}, run)
		if len(checks) != 1 {
			t.Fatalf("%s: %+v", name, checks)
		}
		k := checks[0]
		if k.Result != c.result || k.Severity != c.severity || !strings.Contains(k.Title+" "+k.Seen, c.text) {
			t.Errorf("%s: %+v", name, k)
		}
		if k.Result == api.Fail && (k.Fix.Text == "" || k.Fix.Where != "m3" || !k.Skippable) {
			t.Errorf("%s: no way out: %+v", name, k)
		}
	}
}

func TestRefuseIfCutOff(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		self, restarts string
		until          time.Time // of the certificate of m3
		wantRefused    bool
	}{
		"valid":                         {self: "m1", restarts: "m1 m3", until: now.Add(time.Hour)},
		"expired":                       {self: "m1", restarts: "m1", until: now.Add(-time.Hour), wantRefused: true},
		"expired, and all restart":      {self: "m1", restarts: "m1 m3", until: now.Add(-time.Hour), wantRefused: true},
		"expired on the one asked":      {self: "m3", restarts: "m1", until: now.Add(-time.Hour), wantRefused: true},
		"expired, and only it restarts": {self: "m1", restarts: "m3", until: now.Add(-time.Hour)},
	} {
		srv, client := certified(t, now.Add(-24*time.Hour), c.until)
		others := peer.NewOthers(c.self, peer.NewClient(client, ""), nil, nil)
		members := []cluster.Member{{ID: "m1"}, {ID: "m3", Addr: srv.URL}}

		err := others.RefuseIfCutOff(t.Context(), members, func(id string) bool { return strings.Contains(c.restarts, id) })
		if (err != nil) != c.wantRefused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRenewalEndsTheWarning(t *testing.T) {
	tiertest.Slow(t)
	now := time.Now()
	overdue, _ := certified(t, now.Add(-time.Hour), now.Add(time.Minute))
	renewed, _ := certified(t, now.Add(-time.Hour), now.Add(time.Hour))
	var inUse atomic.Pointer[tls.Certificate]
	inUse.Store(&overdue.TLS.Certificates[0])

	srv := httptest.NewUnstartedServer(nil)
	srv.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{*inUse.Load()}}, nil
	}}
	srv.StartTLS()
	defer srv.Close()
	others := peer.NewOthers("m1", peer.NewClient(nil, ""), nil, nil)
	warns := func() bool {
		return others.DueCertificates(t.Context(), []cluster.Member{{ID: "m3", Addr: srv.URL, Healthy: true}})()["m3"] != nil
	}

	for !warns() && time.Since(now) < 20*time.Second { // a busy machine may miss the time limit of an inspection
		time.Sleep(100 * time.Millisecond)
	}
	if !warns() {
		t.Fatal("the overdue certificate causes no warning")
	}
	inUse.Store(&renewed.TLS.Certificates[0])
	for warns() {
		if time.Since(now) > 50*time.Second {
			t.Fatal("the warning outlasts the renewal")
		}
		time.Sleep(100 * time.Millisecond)
	}
}
