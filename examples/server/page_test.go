package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// openPage logs in at the page of k, and returns a function that writes an archive of a build to a file.
func openPage(t *testing.T, k *kvd) (b *browsertest.Browser, archive func(b build, counter uint64) string) {
	t.Helper()
	user, password := k.login()
	b = browsertest.Start(t, browsertest.Config{User: user, Password: password})
	b.Size(1200, 640, false)
	b.Open(k.url + "/api/v3/system/upgrade")
	b.AwaitText("The server runs 1.0.0")
	k.http.CloseIdleConnections() // else a restart waits for this one
	return b, func(of build, counter uint64) string {
		file := filepath.Join(t.TempDir(), "kvd-"+of.version+".zip")
		if err := os.WriteFile(file, packedAs(t, of, counter, k.key, nil), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
}

// An operator uploads a release in a browser with the mouse, sees the server restart, and rolls back using only the
// keyboard.
func TestPage(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	k := startKVD(t, kvdConfig{})
	user, _ := k.login()
	b, archive := openPage(t, k)
	b.Choose("Upload a release", archive(build{version: "1.1.0"}, 2))
	b.AwaitText("Start the upgrade to 1.1.0?", "What to expect")
	b.Type("#reason", "ticket <4711>")
	b.SaveScreenshot("server-plan")
	b.Click("Start")
	b.AwaitText("The upgrade to 1.1.0 has finished", "started by "+user+": “ticket <4711>”")
	const phases = "[...document.querySelectorAll('.turn i')].map(i => i.className).join()"
	if got := browsertest.Eval[string](b, phases); got != "preparing,away,trial" {
		t.Errorf("the timeline has %q", got)
	}
	b.SaveScreenshot("server-finished")
	k.finish("1.1.0")

	b.Focus("#actions button")
	if b.Press(browsertest.Tab); b.Focused() != "Roll back" {
		t.Fatalf("the second button is %q", b.Focused())
	}
	b.Press(browsertest.Enter)
	b.AwaitText("Type 1.0.0 to confirm", "This rolls the server")
	b.Press("1.0.0")
	b.Press(browsertest.Tab)
	if at := b.Focused(); at != "Roll back" {
		t.Errorf("after the word the focus is on %q", at)
	}
	b.Press(browsertest.Enter)
	b.AwaitText("The rollback to 1.0.0 has finished")
	k.finish("1.0.0")
	if at := b.Focused(); at == "BODY" || strings.Contains(at, "Roll back") {
		t.Errorf("the button is gone, and the focus on %q", at)
	}
	if errors := b.Errors(); len(errors) > 0 {
		t.Errorf("the console says %q", errors)
	}
}
