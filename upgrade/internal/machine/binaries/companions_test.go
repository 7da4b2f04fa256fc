package binaries_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

const bin = "bin/" + guard.Goos + "/" + guard.Goarch + "/"

// A bundle is a server with the file kvctl, which contains the version of its release.
type bundle struct {
	*Machine
	key archive.PrivateKey
}

// newBundle returns a bundle with the given companions for each version.
func newBundle(t *testing.T, companions map[string][]string) bundle {
	key, err := archive.GenerateKey()
	b := bundle{NewMachine(t), key}
	if err != nil || os.WriteFile(b.helper(), []byte("1.0.0"), 0o755) != nil {
		t.Fatal(err)
	}
	b.Edit = func(c *Config) {
		c.Keys, c.Companions = []archive.PublicKey{key.Public()}, companions[c.Started.Identity.Version]
	}
	return b
}

func (b bundle) helper() string { return filepath.Join(filepath.Dir(b.Path), "kvctl") }

// stage boots the server, and stages a release with kvctl and more files.
func (b bundle) stage(version string, more ...string) *Proc {
	files := map[string][]byte{bin + "kvd": []byte(Script(version)), bin + "kvctl": []byte(version)}
	for _, name := range more {
		files[name] = []byte(name)
	}
	packed := archivetest.Pack(b.T, archivetest.Spec{
		Product: "kvd", Program: "kvd", Version: version, Counter: uint64(Minor(version)), Key: b.key, Files: files,
	})
	p := b.Boot()
	if _, err := p.Stage(b.T.Context(), bytes.NewReader(packed.Bytes), api.StageOptions{Size: -1}); err != nil {
		b.T.Fatal(err)
	}
	return p
}

// finish completes the run that p started with the result err, and expects the given versions of the server and kvctl.
func (b bundle) finish(p *Proc, err error, server, helper string) {
	b.T.Helper()
	if err != nil {
		b.T.Fatal(err)
	}
	<-p.Ended
	r := b.RunToEnd()
	got, _ := os.ReadFile(b.helper())
	if r.Status != tracking.Finished || b.Installed() != server || string(got) != helper {
		b.T.Fatalf("%s with kvctl %s, want %s with %s:\n%s", b.Installed(), got, server, helper, b.Transcript())
	}
}

func (b bundle) upgrade(version, helper string) {
	b.T.Helper()
	p := b.stage(version)
	_, err := p.Start(b.T.Context(), StartOptions{})
	b.finish(p, err, version, helper)
}

func (b bundle) rollBack(version, helper string) {
	b.T.Helper()
	p := b.Boot()
	synctest.Wait()
	_, err := p.Rollback(b.T.Context(), api.RollbackOptions{})
	b.finish(p, err, version, helper)
}

func TestCompanionsRollBackWithTheirRelease(t *testing.T) {
	named := []string{"kvctl"}
	InBubble(t, "the new version drops the name", func(t *testing.T) {
		b := newBundle(t, map[string][]string{"1.0.0": named})
		b.upgrade("1.1.0", "1.1.0")
		b.rollBack("1.0.0", "1.0.0")
	})
	InBubble(t, "after an upgrade by a released library", func(t *testing.T) {
		b := newBundle(t, map[string][]string{"1.0.0": named})
		b.upgrade("1.1.0", "1.1.0")
		b.Rewrite(func(j *journal.Journal) { j.Companions = nil })
		b.rollBack("1.0.0", "1.0.0")
	})
	InBubble(t, "without automatic rollback", func(t *testing.T) {
		b := newBundle(t, map[string][]string{"1.0.0": named})
		edit := b.Edit
		b.Edit = func(c *Config) { edit(c); c.StartLimit = -1 }
		b.upgrade("1.1.0", "1.1.0")
		b.rollBack("1.0.0", "1.0.0")
	})
	InBubble(t, "a later version has the name again", func(t *testing.T) {
		b := newBundle(t, map[string][]string{"1.0.0": named, "1.2.0": named})
		b.upgrade("1.1.0", "1.1.0")
		b.upgrade("1.2.0", "1.1.0")
		b.rollBack("1.1.0", "1.1.0")
	})
}

func TestFilesThatAreNotInstalledAreNamed(t *testing.T) {
	const otherBuilds = "bin/plan9/386/kvd bin/plan9/386/kvctl " + bin + "fips/kvd " + bin + "fips/kvctl"
	for name, c := range map[string]struct {
		companions []string
		files      string
		result     api.Result
		named      string
	}{
		"other builds":      {[]string{"kvctl"}, otherBuilds, "", ""},
		"no companion":      {nil, "", api.Fail, bin + "kvctl"},
		"missing companion": {[]string{"kvctl", "kvdump"}, bin + "kvdump", api.Fail, "kvdump"},
		"a directory":       {[]string{"kvctl"}, bin + "templates/index.html", api.Fail, bin + "templates/index.html"},
		"a license":         {[]string{"kvctl"}, "LICENSE", api.Pass, "LICENSE"},
	} {
		InBubble(t, name, func(t *testing.T) {
			b := newBundle(t, map[string][]string{"1.0.0": c.companions})
			p := b.stage("1.1.0", strings.Fields(c.files)...)
			report, err := p.Check(t.Context(), api.CheckOptions{})
			k := CheckOf(report.Checks, "m1", "archive-files")
			if err != nil || !report.Ready || k.Result != c.result || !strings.HasSuffix(k.Seen, c.named) ||
				strings.Contains(k.Seen, ",") {
				t.Errorf("%v, ready: %v, %+v", err, report.Ready, k)
			}
			_, err = p.Start(t.Context(), StartOptions{})
			b.finish(p, err, "1.1.0", map[bool]string{true: "1.0.0", false: "1.1.0"}[c.companions == nil])
			got := b.Transcript()
			if strings.Contains(got, "member.warning") != (c.result == api.Fail) || !strings.Contains(got, c.named) ||
				strings.Contains(got, "does not install") != (c.named != "") {
				t.Errorf("want it to name %q:\n%s", c.named, got)
			}
		})
	}
}
