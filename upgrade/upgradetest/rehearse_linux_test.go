package upgradetest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

const passed = "--- PASS"

// TestRehearse runs an author's tests in processes of their own, and reads their output as the author would.
func TestRehearse(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	if testing.Short() {
		t.Skip("builds servers, and upgrades them")
	}
	t.Parallel()
	bin := t.TempDir()
	p := newProject(t, filepath.Join(bin, "tests"))
	p.run("go", "test", "-c", "-vet=off", "-buildvcs=false", "-o", p.testsPath)
	t.Run("source", func(t *testing.T) { t.Parallel(); testFromSource(t, p.testsPath) })
	t.Run("binaries", func(t *testing.T) {
		t.Parallel()
		for _, version := range []string{"1.0.0", "1.1.0"} {
			(&project{t: t, dir: p.dir}).run("go", "build", "-buildvcs=false", "-ldflags=-w -X main.version="+version,
				"-o", filepath.Join(bin, version, "ledger"))
		}
		testBinaries(t, p, func(flaw string) upgradetest.Rehearsal {
			return upgradetest.Rehearsal{
				Old: filepath.Join(bin, "1.0.0/ledger"), New: filepath.Join(bin, "1.1.0/ledger"),
				Args:  []string{"-listen", "{host}:{port}"},
				Env:   []string{"PROTOCOL=lines", "KEY_FILE={dir}/etc/release.pub", "FLAW=" + flaw},
				Files: map[string]string{"etc/release.pub": "{key}"},
			}
		})
	})
}

func testFromSource(t *testing.T, testsPath string) {
	matrix := tiertest.NewMatrix(t, "key rotation passes")
	matrix.Run("key rotation passes", func(t *testing.T) {
		p := newProject(t, testsPath)
		// The old version builds only if its deleted file is restored, and the untracked one is hidden.
		must(t, os.Remove(filepath.Join(p.dir, "keys.go")))
		p.writeKeys("rotated.go", p.firstKey, newKey(t).Public().String())
		state := func() string { return p.run("git", "status", "--short", "--ignored") + p.run("git", "diff") }
		before := state()
		p.expect(t, "TestUpgrade", upgradetest.Rehearsal{}, passed,
			"start: ", "upgrade: ", "restart: ", "rollback: ", "second upgrade: ", ", 0 of ", "longest gap",
			"next release: accepted")
		if after := state(); after != before {
			t.Errorf("the working tree has changed from\n%s\nto\n%s", before, after)
		}
	})
	matrix.Run("wrong key, which the old version names but does not trust", func(t *testing.T) {
		p, revoked := newProject(t, testsPath), newKey(t).Public()
		p.write("revoked.go", "package main // no longer trusted: "+revoked.String())
		p.run("git", "add", ".")
		p.run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "Note a key")
		p.run("git", "tag", "-f", "v1.0.0")
		p.write("release.pub", revoked.Text())
		p.expect(t, "TestUpgrade", upgradetest.Rehearsal{},
			`step "next release" failed`, "exited with code 6", "could not be replaced")
	})
	matrix.Run("vendored dependency has changed", func(t *testing.T) {
		p := &project{t: t, dir: filepath.Join(t.TempDir(), "server"), testsPath: testsPath}
		p.write("main.go", `package main; import _ "example.com/dep"; func main() {}`)
		p.write("dep/go.mod", "module example.com/dep\ngo 1.25\n")
		p.write("dep/dep.go", "package dep")
		for _, version := range []string{"v1.0.0", "v1.1.0"} {
			p.write("go.mod", "module app\ngo 1.25\nreplace example.com/dep => ./dep\nrequire example.com/dep "+version)
			if p.run("go", "mod", "vendor"); version == "v1.0.0" {
				p.release()
			}
		}
		// This error comes only after both versions have been built.
		p.expect(t, "TestLines", upgradetest.Rehearsal{Revision: "v1.0.0"}, "is not a binary that calls")
	})
	matrix.Run("unknown revision", func(t *testing.T) {
		newProject(t, testsPath).expect(t, "TestLines", upgradetest.Rehearsal{Revision: "v0.9.0"},
			`read revision "v0.9.0"`, "git fetch")
	})
}

func testBinaries(t *testing.T, p *project, with func(flaw string) upgradetest.Rehearsal) {
	matrix := tiertest.NewMatrix(t,
		"rejects the data",
		"migrates",
		"drops requests",
		"no key",
		"same binary",
		"signed archive/wrong key",
		"test binary is killed in a trial",
	)
	for flaw, want := range map[string][]string{
		"none":                {passed},
		"rejects the data":    {`step "upgrade" failed`, "exited with code 4", `1.1.0 cannot read "format 1"`},
		"loses the data":      {`step "upgrade" failed: Rehearsal.Check: the ledger has "upgrade;"`, "last output"},
		"migrates":            {`step "rollback" failed`, `1.0.0 cannot read "format 2"`, "backward compatible"},
		"drops requests":      {`step "upgrade" failed`, "requests failed, the first in Rehearsal.Request: no answer"},
		"needs a predecessor": {`step "restart" failed`, "no predecessor"},
		"bad companion":       {`step "upgrade" failed`, "exited with code 3", "next-upgrade", "plugins/auth"},
		"late bad companion":  {`step "upgrade" failed`, "exited with code 4", "next-upgrade", "plugins/auth"},
		"cannot restart":      {`step "upgrade" failed`, "exited with code 4", "next-upgrade", "200"},
		"no feed":             {`step "upgrade" failed: 1.1.0 sets no Feed`},
	} {
		matrix.Run(flaw, func(t *testing.T) { p.expect(t, "TestLines", with(flaw), want...) })
	}
	for name, c := range map[string]struct {
		change func(r *upgradetest.Rehearsal)
		want   string
	}{
		"irreversible migration": {func(r *upgradetest.Rehearsal) {
			*r = with("migrates")
			r.SkipRollback = true
			r.Files["etc/release.pub"] = newKey(t).Public().Text() // a real key is replaced like {key}
		}, passed},
		"cannot drain": {func(r *upgradetest.Rehearsal) {
			*r = with("cannot drain")
			r.SkipRollback = true
		}, "could not drain its clients: no such table"},
		"no key":           {func(r *upgradetest.Rehearsal) { r.Files = nil }, "found no public key"},
		"same binary":      {func(r *upgradetest.Rehearsal) { r.New = r.Old }, "are identical"},
		"two old versions": {func(r *upgradetest.Rehearsal) { r.Revision = "v1.0.0" }, "set either"},
		"not a server":     {func(r *upgradetest.Rehearsal) { r.Old = "main.go" }, "is not a binary that calls"},
		"file outside":     {func(r *upgradetest.Rehearsal) { r.Files["../x"] = "" }, "outside the working"},
		"wrong flag": {func(r *upgradetest.Rehearsal) { r.Args = []string{"-port"} },
			`step "start" failed: the server has exited`},
	} {
		matrix.Run(name, func(t *testing.T) {
			r := with("none")
			c.change(&r)
			p.expect(t, "TestLines", r, c.want)
		})
	}
	for flaw, want := range map[string]string{"none": passed, "wrong key": "verified its own archive"} {
		matrix.Run("signed archive/"+flaw, func(t *testing.T) {
			r, key, s := with(flaw), newKey(t), servertest.New(t)
			s.Pack("signed.zip", servertest.Release{Binary: r.New, Keys: []archive.PrivateKey{key},
				Manifest: archive.Manifest{Product: "ledger", Version: "1.1.0", Counter: 7}})
			r.New, r.Files["etc/release.pub"], r.SkipRollback = s.Path("signed.zip"), key.Public().Text(), true
			p.expect(t, "TestLines", r, want)
		})
	}
	matrix.Run("another server is not upgraded", func(t *testing.T) {
		r, other := with("none"), servertest.New(t)
		other.Start(other.Command(r.Old, "-listen", other.Addr))
		other.AwaitLog("serving")
		r.Env = append(r.Env, "LEDGER_DIR="+other.Path("ledger-upgrades"))
		p.expect(t, "TestLines", r, "the upgrade commands reach another server")
	})
	matrix.Run("test binary is killed in a trial", func(t *testing.T) {
		cmd, tmp := p.test(t, "TestLines", with("long trial"))
		must(t, cmd.Start())
		inTrial := servertest.Poll(2*time.Minute, func() bool {
			logs, _ := filepath.Glob(tmp + "/*/log")
			return len(logs) == 1 && strings.Contains(readFile(t, logs[0]), "opening the ledger with 1.1.0") &&
				len(processesIn(tmp)) >= 5 // the server, its watchdog, two workers and the upgrade command
		})
		must(t, cmd.Process.Kill())
		cmd.Wait()
		if !inTrial {
			t.Fatal("the trial has not begun")
		}
		if !servertest.Poll(30*time.Second, func() bool { return len(leftovers(tmp)) == 0 }) {
			t.Errorf("left behind: %q", leftovers(tmp))
		}
	})
}
