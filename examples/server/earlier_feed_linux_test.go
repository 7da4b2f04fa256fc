package main

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A released binary and this version take turns as publisher and as server. Each reads the feed,
// the policy and the feed's state file that the other has written.
func TestEarlierFeed(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	e := &earlier{
		deployment: install(t, t.TempDir(), os.Getuid(), os.Getgid()), written: map[string]string{},
		old: releasedBinary(t, committest.Oldest, "1.0.0"),
		now: filepath.Join(built(t, "1.1.0"), "kvd"),
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	site, key := filepath.Join(e.dir, "site"), filepath.Join(e.dir, "release.key")
	text, err := e.key.Text("")
	must(err)
	must(os.WriteFile(key, []byte(text), 0o600))
	publish := func(by, version string, flags ...string) {
		t.Helper()
		dir := t.TempDir()
		for _, name := range []string{"kvd", "kvctl"} {
			copyFile(t, filepath.Join(built(t, version), name), filepath.Join(dir, "bin/linux", runtime.GOARCH, name))
		}
		e.runCommand(by, append([]string{"publish", dir, "--version", version, "--key", key, "--to", site}, flags...)...)
	}
	// switchVersion hides the feed, so that the next binary can know it only from the state file.
	switchVersion := func(want statusSummary, args ...string) {
		t.Helper()
		before := e.status().Feed
		must(os.Rename(site, site+".hidden"))
		e.switchVersion(e.now, want, args...)
		if after := e.status().Feed; after.Serial == 0 || after.Serial != before.Serial || after.Policy.Only != "minor" {
			t.Errorf("%s reports the feed as %+v, and %s as %+v", want.From, before, want.To, after)
		}
		must(os.Rename(site+".hidden", site))
	}

	publish(e.old, "1.1.0", "--new")
	copyFile(t, e.old, e.binary)
	e.env, e.args = unsupervised(e.marked()), []string{"--feed", site, "--feed-interval", "1s"}
	e.serve()
	e.runCommand(e.old, "auto", "download", "--only", "minor", "--min-age", "0")
	e.until("1.1.0 is staged", func() bool { return e.status().Status == "staged" })
	switchVersion(statusSummary{"finished", "upgrade", "1.0.0", "1.1.0", "1.1.0", "1.0.0"}, "start")

	e.runCommand(e.now, "auto", "install", "--only", "minor", "--min-age", "24h")
	publish(e.now, "1.2.0")
	e.until("1.2.0 is offered", func() bool { return e.status().Feed.Latest == "1.2.0" })
	switchVersion(statusSummary{"finished", "rollback", "1.1.0", "1.0.0", "1.0.0", "1.1.0"}, "rollback", "--yes", "--watch=false")
	wantContains(t, string(e.runCommand(e.old, "available")), "1.2.0")
}
