package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/browsertest"
)

// An operator upgrades the server in a browser with the mouse, sees it restart, and goes
// back with the keyboard alone.
func TestPage(t *testing.T) {
	long(t)
	if testing.Short() {
		t.Skip("upgrades a server through a browser")
	}
	t.Parallel()
	k := startKVD(t, kvdConfig{})
	user, password := k.login()
	b := browsertest.Start(t, browsertest.Config{User: user, Password: password})
	b.Open(k.url + "/api/v3/system/upgrade")
	b.Says("kvd 1.0.0", "Nothing is staged", k.program+" upgrade FILE")
	k.upload("system/upgrade/stage", packed(t, "1.1.0", 2, k.key, nil)).ok(t, http.StatusCreated)
	k.http.CloseIdleConnections() // else the server waits for this one
	b.Says("kvd 1.0.0 → 1.1.0", "Staged, and not started")
	b.Click("Start")
	b.Says("Start the upgrade to 1.1.0?")
	b.Click("Start")
	b.Says("Finished: kvd 1.1.0")
	k.finish("1.1.0")

	// An open page must not make the server wait: a browser keeps its connections.
	status, err := k.client().Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if r := status.Restart; r == nil || r.Waited > 2*time.Second || r.Cut > 0 {
		t.Errorf("the restart under an open page: %+v", r)
	}

	b.Focus("#state")
	for range 10 {
		if b.Press(browsertest.Tab); b.Focused() == "Roll back" {
			break
		}
	}
	b.Press(browsertest.Enter)
	b.Says("Type 1.0.0 to go on")
	b.Press("1.0.0")
	b.Press(browsertest.Tab)
	if at := b.Focused(); at != "Roll back" {
		t.Errorf("after the word the focus is on %q", at)
	}
	b.Press(browsertest.Enter)
	b.Says("rolled back")
	k.finish("1.0.0")
	if at := b.Focused(); at == "BODY" || strings.Contains(at, "Roll back") {
		t.Errorf("the button is gone, and the focus on %q", at)
	}
	if errors := b.Errors(); len(errors) > 0 {
		t.Errorf("the console says %q", errors)
	}
}
