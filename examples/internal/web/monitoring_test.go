package web

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// standaloneConfig returns the configuration of a standalone server that stores everything in dir.
func standaloneConfig(t *testing.T, dir string) upgrade.Config {
	t.Helper()
	binary := filepath.Join(dir, "kvd")
	if err := os.WriteFile(binary, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	program, err := upgrade.ProgramAt(binary)
	if err != nil {
		t.Fatal(err)
	}
	started := &upgrade.Started{Identity: upgrade.Identity{Product: "kvd", Version: "1.0.0"}, Program: program, BootID: "one"}
	archives, err := archive.OpenDir(filepath.Join(dir, "archives"))
	if err != nil {
		t.Fatal(err)
	}
	record, err := tracking.NewFile(filepath.Join(dir, "upgrade.json"))
	if err != nil {
		t.Fatal(err)
	}
	return upgrade.Config{
		Started: started, Archives: archives, Tracking: record, AllowUnsigned: true, Cluster: cluster.Single("kvd", "http://127.0.0.1"),
		Restart: restart.Method{Restart: func(context.Context, string) error { return errors.New("not here") }},
	}
}

// Only authenticated users may read the metrics. An invalid webhook is rejected at startup.
func TestMonitoring(t *testing.T) {
	dir := t.TempDir()
	accounts, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	o, err := upgrade.New(standaloneConfig(t, dir))
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	(&API{Accounts: accounts, Realm: "kvd"}).Metrics(mux, o, "", "")
	user, password, err := Login(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		password string
		status   int
		has      string
	}{
		{password, http.StatusOK, `leaderlast_program_info{product="kvd",version="1.0.0"} 1`},
		{"wrong", http.StatusUnauthorized, "wrong user or password"},
	} {
		r, w := httptest.NewRequest("GET", "/metrics", nil), httptest.NewRecorder()
		r.SetBasicAuth(user, c.password)
		if mux.ServeHTTP(w, r); w.Code != c.status || !strings.Contains(w.Body.String(), c.has) {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	}

	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	for _, c := range []struct {
		address, secret string
		good            bool
	}{{"http://127.0.0.1/x", secret, true}, {"127.0.0.1/x", secret, false}, {"http://127.0.0.1/x", "", false}} {
		t.Setenv(webhookSecret, c.secret)
		var m Monitoring
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		m.Flags(f)
		if err := f.Parse([]string{"--webhook", c.address}); err != nil {
			t.Fatal(err)
		}
		if ended, err := m.Ended(); (err == nil) != c.good || (ended != nil) != c.good {
			t.Errorf("%s, %q: %v", c.address, c.secret, err)
		}
	}
	t.Setenv(webhookURL, "http://127.0.0.1/x")
	t.Setenv(webhookSecret, "none")
	if ended, err := new(Monitoring).Ended(); ended == nil || new(Monitoring).Notify() == nil {
		t.Errorf("a chat in the environment: %v", err)
	}
}
