package upgradecmd

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// A maintainer has a directory with release.key, and publishes into site. No command has a terminal.
type maintainer struct {
	*testing.T
	key archive.PublicKey
	env map[string]string
}

func newMaintainer(t *testing.T) *maintainer {
	t.Chdir(t.TempDir())
	m := &maintainer{T: t}
	m.expect(0, "", "keygen --no-password --out release")
	var err error
	m.key, err = archive.ReadPublicKey("release.pub")
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// expect runs a command, in which K stands for the key and folder flags. It fails the test unless the command exits
// with code and prints want.
func (m *maintainer) expect(code int, want, line string) string {
	m.Helper()
	r := run(m.T, setup{env: m.env, args: strings.Fields("upgrade " + strings.Replace(line, " K", " --key release.key --to site", 1))})
	out := strings.Join(strings.Fields(r.out.String()+r.err.String()), " ")
	if r.code != code || !strings.Contains(out, want) {
		m.Fatalf("want exit code %d and %q:\n%s", code, want, r.text())
	}
	return out
}

// build leaves a dist as GoReleaser does, for this platform and another.
func (m *maintainer) build(version string, more ...map[string]any) {
	artifacts := []map[string]any{{"name": "provd.tar.gz", "path": "dist/provd.tar.gz", "type": "Archive", "goos": "linux", "goarch": "amd64"}}
	for _, a := range append([]map[string]any{{"goos": runtime.GOOS, "goarch": runtime.GOARCH}, {"goos": "linux", "goarch": "s390x"}},
		more...) {
		path := fmt.Sprintf("dist/provd_%v_%v_%v/provd", a["goos"], a["goarch"], a["goarm"])
		a["name"], a["path"], a["type"], a["extra"] = "provd", path, "Binary", map[string]any{"Binary": "provd"}
		artifacts = append(artifacts, a)
		save(m.T, path, answers("provd", version)+"# "+m.key.String())
		if err := os.Chmod(path, 0o755); err != nil {
			m.Fatal(err)
		}
	}
	list, _ := json.Marshal(artifacts)
	save(m.T, "dist/artifacts.json", string(list))
	save(m.T, "dist/metadata.json", `{"project_name":"provd","version":"`+version+`"}`)
	save(m.T, "dist/CHANGELOG.md", "\ufeff## Changelog\r\n* \x1b[2Jfaster\r\n")
}

func (m *maintainer) publish(version, flags string) string {
	m.Helper()
	m.build(version)
	return m.expect(0, "published", "publish dist K "+flags)
}

func (m *maintainer) read(name string) string {
	m.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		m.Fatal(err)
	}
	return string(data)
}

func (m *maintainer) feed() *feed.Signed {
	m.Helper()
	s, err := feed.Open([]byte(m.read("site/provd.feed")), "provd", []archive.PublicKey{m.key})
	if err != nil {
		m.Fatal(err)
	}
	return s
}

func TestPublishDist(t *testing.T) {
	m := newMaintainer(t)
	m.build("1.4.2", map[string]any{"goos": "linux", "goarch": "arm", "goarm": "7"},
		map[string]any{"goos": "linux", "goarch": "arm", "goarm": "6"})
	m.expect(CodeRefused, "(FeedMissing)", "publish dist K")
	m.expect(CodeRefused, "lose its releases, withdrawals", "publish dist K")
	if err := os.Rename("dist", "moved"); err != nil { // as a CI job gets it from another
		t.Fatal(err)
	}
	if out := m.expect(0, "1.4.2 in stable, counter 1000400029999", "publish moved K --new"); strings.Contains(out, "warning") {
		t.Error(out)
	}
	r, own := m.feed().Releases[0], runtime.GOOS+"/"+runtime.GOARCH
	got := map[string]int{}
	for _, a := range r.Archives {
		got[strings.TrimPrefix(a.Path, "1.4.2/provd-1.4.2-")] = len(a.Platforms)
		if data := m.read("site/" + a.Path); archive.DigestOf([]byte(data)) != a.Digest() || int64(len(data)) != a.Size {
			t.Errorf("%s is not as the feed says", a.Path)
		}
		if head, err := archive.ReadHead(strings.NewReader(m.read("site/"+a.Path)), a.Size); err != nil || len(head.Signers()) != 1 {
			t.Errorf("%s is not signed: %v", a.Path, err)
		}
	}
	want := map[string]int{strings.Replace(own, "/", "-", 1) + ".zip": 1, "linux-s390x.zip": 1, "linux-arm.zip": 2, "all.zip": 4}
	if diff := cmp.Diff(want, got); diff != "" || r.Notes != "## Changelog\n* faster" {
		t.Errorf("notes %q; archives and their platforms:\n%s", r.Notes, diff)
	}
	m.expect(CodeUsage, "--counter", "pack moved --out provd.zip")
	m.expect(0, "bin/linux/arm/v7/provd", "pack moved --counter 7 --out provd.zip")
}

// If a binary embeds no keys, its servers get them elsewhere. The maintainer is warned once, not at each release.
func TestPublishWarnsOnlyOfANewKey(t *testing.T) {
	const warning = "does not have the key"
	m := newMaintainer(t)
	m.expect(0, "", "keygen --no-password --out other")
	m.build("1.0.0")
	m.expect(0, warning, "publish dist --key other.key --to site --new --yes")
	m.build("1.1.0")
	if out := m.expect(0, "published", "publish dist --key other.key --to site"); strings.Contains(out, warning) {
		t.Error(out)
	}
}

func TestPublishAgain(t *testing.T) {
	m := newMaintainer(t)
	m.publish("1.0.0", "--new")
	before := m.read("site/provd.feed")
	m.expect(0, "the feed is not changed", "publish dist K --new")
	m.expect(CodeRefused, "(FeedExists)", "publish dist K --new --highest-counter 5")
	m.build("1.1.0")
	m.expect(CodeRefused, "(FeedExists)", "publish dist K --new")
	m.build("1.0.0")
	m.expect(0, "the feed is not changed", "publish dist K")
	m.expect(0, "feed promote changes them", "publish dist K --channel beta")
	save(t, "dist/provd_linux_s390x_<nil>/provd", "#!/bin/sh\n# another build")
	if m.expect(CodeRefused, "(ReleaseExists)", "publish dist K"); m.read("site/provd.feed") != before {
		t.Error("the feed has changed")
	}
	m.publish("1.0.0", "--archive-url https://example.com/v1")
	if a := m.feed().Releases[0].Archives; a[len(a)-1].URL != "https://example.com/v1/provd-1.0.0-all.zip" {
		t.Errorf("%+v", a)
	}
	if left, _ := filepath.Glob("site/.*"); len(left) > 0 {
		t.Error(left)
	}
}

// Other tools do not put the checksums first, and may enclose the files in a folder.
func TestPublishAnArchiveOfAnotherTool(t *testing.T) {
	m := newMaintainer(t)
	m.publish("1.0.0", "--new")
	packed, err := zip.OpenReader("site/1.0.0/provd-1.0.0-all.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()

	var other bytes.Buffer
	w := zip.NewWriter(&other)
	for _, file := range slices.Backward(packed.File) {
		file.Name = "provd/" + file.Name
		err = errors.Join(err, w.Copy(file))
	}
	if err := errors.Join(err, w.Close(), os.RemoveAll("site")); err != nil {
		t.Fatal(err)
	}
	save(t, "other.zip", other.String())
	save(t, "cut.zip", other.String()[:other.Len()/2])

	m.expect(CodeRefused, "(Truncated)", "publish cut.zip K --new")
	m.expect(0, "repacked", "publish other.zip K --new")
}

func TestPublishCounters(t *testing.T) {
	t.Run("from versions", func(t *testing.T) {
		m := newMaintainer(t)
		m.publish("1.5.0", "--new --highest-counter 2000000000000")
		m.publish("2.0.0-rc.1", "")
		if out := m.publish("1.4.9", ""); !strings.Contains(out, "1.4.9 is a backport") {
			t.Error(out)
		}
		var got []string
		for _, r := range m.feed().Releases {
			got = append(got, fmt.Sprint(r.Version, r.Channels, r.Counter > 3e12))
		}
		if want := "[2.0.0-rc.1[beta] true 1.5.0[stable] true 1.4.9[stable] true]"; fmt.Sprint(got) != want {
			t.Errorf("%v, want %s", got, want)
		}
	})
	t.Run("manual", func(t *testing.T) {
		m := newMaintainer(t)
		m.publish("1.4.0", "--new --counter 10")
		m.publish("2.0.0", "--counter 20")
		for _, c := range [][2]string{{"1.4.9", "--counter 21"}, {"2.1.0", "--counter 19"}, {"2.1.0", "--counter 20"}, {"2.1.0", ""}} {
			m.build(c[0])
			m.expect(CodeRefused, "(CounterOrder)", "publish dist K "+c[1])
		}
		m.publish("1.4.9", "--counter 11")
	})
}

func TestPublishKeys(t *testing.T) {
	m := newMaintainer(t)
	m.env = map[string]string{"SECRET": m.read("release.key")}
	m.build("1.0.0")
	m.expect(0, "published", "publish dist --to site --new --key-env SECRET")
	m.expect(0, "", "keygen --no-password --out other")
	m.expect(0, "the binary does not have the key", "publish dist --to elsewhere --new --key other.key --yes")
	m.expect(CodeDenied, "(FeedUntrusted)", "feed renew --to site --key other.key")
	// Write access to the folder is not enough to get a change signed.
	save(t, "site/provd.feed", strings.Replace(m.read("site/provd.feed"), "stable", "hacked", 1))
	m.expect(CodeDenied, "(FeedUntrusted)", "feed renew K")
}

func TestFeedCommands(t *testing.T) {
	m := newMaintainer(t)
	m.publish("1.0.0-rc.1", "--new")
	for _, c := range [][2]string{
		{"promote 1.0.0-rc.1 --rollout 2d", "[beta stable] 48 false false false "},
		{"pause 1.0.0-rc.1", "[beta stable] 48 true false false "},
		{"require 1.0.0-rc.1 --commit", "[beta stable] 48 true true true "},
		{"withdraw 1.0.0-rc.1 --reason \x1b[31mleaks", "[beta stable] 48 true true true leaks"},
		{"pause 1.0.0-rc.1 --undo", "[beta stable] 48 false true true leaks"},
		{"renew --expires 400d", "[beta stable] 48 false true true leaks"},
	} {
		before := m.feed()
		m.expect(0, "signed", "feed "+c[0]+" K")
		after := m.feed()
		r := after.Releases[0]
		if got := fmt.Sprintf("%v %v %v %v %v %s", r.Channels, r.RolloutHours, r.Paused, r.Required, r.Commit, r.Withdrawn); got != c[1] {
			t.Errorf("%s: %s", c[0], got)
		}
		if after.Serial <= before.Serial || after.Expires.Equal(before.Expires) == strings.HasPrefix(c[0], "renew") {
			t.Errorf("%s: serial %d after %d, expires %v", c[0], after.Serial, before.Serial, after.Expires)
		}
	}
	m.expect(CodeRefused, "its newest releases are: 1.0.0-rc.1", "feed pause 9 K")
	m.expect(CodeUsage, "--reason", "feed withdraw 1.0.0-rc.1 K")
}

func TestMirror(t *testing.T) {
	m := newMaintainer(t)
	m.publish("1.0.0", "--new")
	old := m.read("site/provd.feed")
	m.publish("1.1.0", "")
	const mirror, file = "feed mirror site --pub release.pub --to mirror", "/1.1.0/provd-1.1.0-all.zip"
	m.expect(0, "fetched", mirror)
	save(t, "mirror"+file, "cut")
	if out := m.expect(0, "", mirror); strings.Count(out, "fetched") != 1 || m.read("mirror"+file) != m.read("site"+file) {
		t.Error(out)
	}
	current := m.read("site/provd.feed")
	save(t, "site/provd.feed", old)
	if m.expect(CodeDenied, "(FeedReplayed)", mirror); m.read("mirror/provd.feed") != current {
		t.Error("the mirror has another feed")
	}
}

func TestEndlessNotesAreRefused(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	_, err := os.Stat("/dev/zero")
	hosttest.Needs(t, err == nil, "/dev/zero")
	m := newMaintainer(t)
	m.build("1.0.0")
	m.expect(CodeError, "/dev/zero has more than 16 MiB", "publish dist K --new --notes-file /dev/zero")
}

func TestSecretKeyIsNotPublishedAsNotes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	m := newMaintainer(t)
	m.build("1.0.0")
	m.expect(CodeUsage, "the release notes contain a secret key", "publish dist K --new --notes-file release.key")
}

func TestMirrorSkipsAMissingOldArchive(t *testing.T) {
	m := newMaintainer(t)
	m.publish("1.0.0", "--new")
	m.publish("1.1.0", "")
	m.publish("1.1.1", "")
	m.expect(0, "", "feed pause 1.1.1 K") // so servers are offered 1.1.0
	m.publish("1.2.0-rc.1", "")
	web := httptest.NewServer(http.FileServer(http.Dir("site")))
	defer web.Close()
	for _, c := range []struct {
		file, want string
		code       int
	}{
		{"1.0.0/provd-1.0.0-all.zip", "warning: 1.0.0/provd-1.0.0-all.zip is missing at the source", CodeOK},
		{"1.1.0/provd-1.1.0-all.zip", "(DownloadFailed)", CodeRefused},
	} {
		if err := os.Remove("site/" + c.file); err != nil {
			t.Fatal(err)
		}
		for i, source := range []string{"site", web.URL} {
			to := fmt.Sprint("mirror-", c.code, "-", i)
			out := m.expect(c.code, c.want, "feed mirror "+source+" --pub release.pub --to "+to)
			_, err := os.Stat(to + "/provd.feed")
			if (err == nil) != (c.code == CodeOK) || err == nil && strings.Count(out, "fetched") != 11 {
				t.Errorf("the feed: %v\n%s", err, out)
			}
		}
	}
}

func TestPublishAsksForTheChannelOfAnUnknownSuffix(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	m := newMaintainer(t)
	m.publish("1.0.0+build.7", "--new --counter 1")
	for _, v := range []string{"2.0.0-M1", "2.0.0-ea.3", "2.0.0-0.3.7", "2.0.0rc1", "2.0.0-3-gabc1234", "2.0.0-dirty"} {
		m.build(v)
		m.expect(CodeUsage, v+" may be a pre-release: pass --channel", "publish dist K --counter 2")
	}
	m.build("2.0.0-preview.1")
	m.expect(0, "in beta", "publish dist K --counter 2")
	m.build("2.1.0-hotfix")
	m.expect(0, "in stable", "publish dist K --counter 3 --channel stable")
	m.expect(0, "the feed is not changed", "publish dist K --counter 3")
	m.build("r57")
	m.expect(0, "in stable", "publish dist K --counter 4")
}

func TestPublishIgnoresALeadingV(t *testing.T) {
	m := newMaintainer(t)
	save(t, "build/bin/linux/s390x/provd", answers("provd", "v1.0.0")) // cannot be probed here
	m.expect(0, "published", "publish build K --new --version 1.0.0")
	m.expect(0, "the feed is not changed", "publish build K --version v1.0.0")
	m.expect(0, "published",
		"publish site/1.0.0/provd-1.0.0-linux-s390x.zip --key release.key --to other --new --version v1.0.0")
}
