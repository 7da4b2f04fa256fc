package upgradecmd

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
)

// lay writes a directory for pack, named after the version. Its files are below bin/linux and contain the public keys
// of those names. The name "packed" makes them unreadable, and "asset" adds base64 text that resembles a key.
// "padding" adds other base64 text.
func (m *maintainer) lay(version, keys string, files ...string) {
	text := answers("provd", version) + "# ROUTER"
	for name := range strings.FieldsSeq(keys) {
		switch name {
		case "packed":
			text = "#!/bin/sh\n# "
			continue
		case "asset":
			text += strings.Repeat("QUJD", 100) + "\r\nRWQ" + strings.Repeat("x", 61) + "\r\n#"
			continue
		case "padding":
			text += strings.Repeat("QUJD", 200)
			continue
		}
		if _, err := os.Stat(name + ".pub"); err != nil {
			m.expect(0, "", "keygen --no-password --out "+name)
		}
		text += strings.Split(m.read(name+".pub"), "\n")[1] // adjacent, like the strings of a Go binary
	}
	for _, name := range files {
		save(m.T, version+"/bin/linux/"+name, text)
	}
}

// published returns the names and contents of the files in site.
func (m *maintainer) published() map[string]string {
	files := map[string]string{}
	_ = filepath.WalkDir("site", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name] = m.read(name)
		}
		return nil
	})
	return files
}

// warns runs a command that must succeed, with one warning that contains want, or with none if want is "". Unless the
// warning is about a backport, the command must change nothing without --yes. warns then deletes the archives, because
// a publisher downloads only the feed.
func (m *maintainer) warns(want, line string) string {
	m.Helper()
	isBackport := strings.Contains(want, "backport") || strings.Contains(want, "the withdrawn")
	if want != "" && !isBackport {
		before := m.published()
		m.expect(CodeUsage, want, line)
		if !maps.Equal(m.published(), before) {
			m.Errorf("%s: the folder has changed without a confirmation", line)
		}
		line += " --yes"
	}

	out := m.expect(0, "", line)
	_, warning, _ := strings.Cut(out, "warning: ")
	if strings.Count(out, "warning: ") != min(1, len(want)) || !strings.Contains(warning, want) {
		m.Errorf("%s: want the warning %q:\n%s", line, want, out)
	}
	for _, r := range m.feed().Releases {
		if err := os.RemoveAll("site/" + r.Version); err != nil {
			m.Fatal(err)
		}
	}
	return out
}

// ship publishes a directory written by lay, as warns does.
func (m *maintainer) ship(want, version, flags string) string {
	m.Helper()
	return m.warns(want, "publish "+version+" --version "+version+" K "+flags)
}

func TestPublishComparesKeys(t *testing.T) {
	const lost, both = "does not have the key that signs it, although 1.0.0 has", "--key next.key"
	type release struct{ embeds, flags, warning string }
	for name, releases := range map[string][]release{
		"a wrong key":          {{"release", "--new", ""}, {"other", "", lost}, {"release", "", ""}},
		"no key any more":      {{"release", "--new", ""}, {"", "", lost}, {"", "", ""}},
		"wrong from the start": {{"other", "--new", "does not have the key"}},
		"keys from a file":     {{"", "--new", ""}, {"", "", ""}},
		"rotation":             {{"release", "--new", ""}, {"release next", both, ""}, {"next", both, ""}},
		"rotation, too early":  {{"release", "--new", ""}, {"next", "", lost}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMaintainer(t)
			for i, r := range releases {
				version := []string{"1.0.0", "1.1.0", "1.2.0"}[i]
				m.lay(version, r.embeds, "s390x/provd")
				out := m.ship(r.warning, version, r.flags)
				if strings.Contains(out, "no public key built in") != (i == 0 && r.embeds == "") {
					t.Error(out)
				}
			}
		})
	}
	t.Run("on one platform", func(t *testing.T) {
		m := newMaintainer(t)
		m.lay("1.0.0", "release", "s390x/provd", "mips/provd")
		m.ship("", "1.0.0", "--new")
		m.lay("1.1.0", "release", "mips/provd")
		m.lay("1.1.0", "other", "s390x/provd")
		m.ship(lost, "1.1.0", "")
	})
	t.Run("archives signed offline", func(t *testing.T) {
		m := newMaintainer(t)
		for _, c := range [][4]string{
			{"1.0.0", "release offline", "--new --counter 1", ""}, {"1.1.0", "release", "--counter 2", lost},
		} {
			m.lay(c[0], c[1], "s390x/provd")
			m.expect(0, "", "pack "+c[0]+" --version "+c[0]+" --out a.tar.gz"+strings.TrimPrefix(" "+c[2], " --new"))
			m.expect(0, "", "sign --key offline.key a.tar.gz")
			m.warns(c[3], "publish a.tar.gz K "+c[2])
		}
	})
}

func TestPublishReportsOnlyWhatItKnows(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const lost, lacks, both = "although 1.0.0 has", "which signs this release", "--key next.key"
	type release struct{ embeds, flags, warning string } // a slash separates the contents of two platforms
	first := release{"release", "--new", ""}
	for name, releases := range map[string][]release{
		"packed":                     {first, {"packed", "", ""}, {"release", "", ""}},
		"packed from the start":      {{"packed", "--new", ""}, {"other", "", lacks}},
		"obfuscated, with some key":  {first, {"packed other", "", ""}},
		"lost after a packed one":    {first, {"packed", "", ""}, {"", "", lost}},
		"one platform is packed":     {first, {"packed/release", "", ""}},
		"lost beside a packed one":   {first, {"packed/", "", lost}},
		"lost on one platform":       {first, {"release/", "", lost}},
		"new key":                    {first, {"release", both, lacks}, {"release", both, ""}},
		"new key on one platform":    {first, {"release next/release", both, lacks}},
		"new key after a packed one": {first, {"packed", both, ""}, {"release", both, lacks}},
		"new key beside another":     {{"other", "--new", lacks}, {"other", both, lacks}},
		"new key in a file":          {{"", "--new", ""}, {"", both, ""}},
		"assets and keys in a file":  {{"asset", "--new", ""}, {"asset", both, ""}},
		"a key next to an asset":     {first, {"padding release", "", ""}, {"padding release", both, lacks}},
		"the old key still signs":    {first, {"release next", both, ""}, {"next", both, ""}, {"next", both, ""}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMaintainer(t)
			m.expect(0, "", "keygen --no-password --out next")
			for i, r := range releases {
				version, builds := fmt.Sprintf("1.%d.0", i), strings.Split(r.embeds, "/")
				m.lay(version, builds[0], "mips/provd")
				m.lay(version, builds[len(builds)-1], "s390x/provd")
				out := m.ship(r.warning, version, r.flags)
				if strings.Contains(out, "mips/provd was not examined") != strings.Contains(r.embeds, "packed") {
					t.Error(out)
				}
			}
		})
	}
	t.Run("new key that signed the feed first, and promotion", func(t *testing.T) {
		m := newMaintainer(t)
		m.expect(0, "", "keygen --no-password --out next")
		m.lay("1.0.0", "release", "s390x/provd")
		m.ship("", "1.0.0", "--new")
		m.warns("", "feed renew K "+both)
		m.lay("1.1.0-rc.1", "release", "s390x/provd")
		m.ship(lacks, "1.1.0-rc.1", both)
		m.warns(lacks, "feed promote 1.1.0-rc.1 K "+both)
	})
	t.Run("signed offline", func(t *testing.T) {
		m := newMaintainer(t)
		m.expect(0, "", "keygen --no-password --out next")
		for i, r := range []release{{"release", "--new", lacks}, {"packed", "", ""}, {"release", "", ""}} {
			version, counter := fmt.Sprintf("1.%d.0", i), fmt.Sprint(" --counter ", i+1)
			m.lay(version, r.embeds, "s390x/provd")
			m.expect(0, "", "pack "+version+" --version "+version+" --out a.zip"+counter)
			m.expect(0, "", "sign --key next.key a.zip")
			m.warns(r.warning, "publish a.zip K "+r.flags+counter)
		}
	})
	t.Run("this platform", func(t *testing.T) {
		m, own := newMaintainer(t), "/bin/"+runtime.GOOS+"/"+runtime.GOARCH+"/provd"
		save(t, "1.0.0"+own, "#!/bin/sh\n# compressed\n")
		m.ship("", "1.0.0", "--new")
	})
	t.Run("one platform lacks the library", func(t *testing.T) {
		m := newMaintainer(t)
		m.lay("1.0.0", "release", "mips/provd")
		save(t, "1.0.0/bin/linux/s390x/provd", "#!/bin/sh\nbuild\t-compiler=gc\n")
		m.ship("s390x/provd was built without this library", "1.0.0", "--new")
	})
}

func TestPublishComparesBuilds(t *testing.T) {
	m := newMaintainer(t)
	m.lay("1.0.0", "release", "s390x/provd", "s390x/ctl", "s390x/fips/provd", "mips/provd")
	const ships = "ships: linux/mips: provd ships: linux/s390x: ctl, provd ships: linux/s390x/fips: provd"
	if out := m.ship("", "1.0.0", "--new"); !strings.Contains(out, ships) {
		t.Error(out)
	}
	for _, v := range []string{"1.1.0-rc.1", "1.1.0-rc.2", "1.1.0"} {
		m.lay(v, "release", "s390x/provd", "s390x/fips/ctl", "s390x/ctl")
	}
	const lost = "has no build for linux/mips, linux/s390x/fips, which 1.0.0 has"
	m.ship(lost, "1.1.0-rc.1", "")
	m.ship("", "1.1.0-rc.2", "")
	m.warns(lost, "feed promote 1.1.0-rc.2 K")
	m.warns("", "feed withdraw 1.1.0-rc.2 --reason incomplete K")
	m.ship(lost, "1.1.0", "")
}

func TestPublishNamesServersThatAFixCannotReach(t *testing.T) {
	m := newMaintainer(t)
	for _, v := range []string{"1.1.0", "1.1.1", "1.1.2", "1.2.0", "1.2.1", "2.0.0-rc.1"} {
		m.lay(v, "release", "s390x/provd")
	}
	m.ship("", "1.1.0", "--new")
	m.ship("", "2.0.0-rc.1", "")
	m.ship("", "1.2.0", "")
	m.warns("", "feed withdraw 1.2.0 --reason corrupts K")
	m.ship("the withdrawn 1.2.0 never install 1.1.1", "1.1.1", "")
	m.ship("", "1.2.1", "")
	m.ship("1.1.2 is a backport. Servers that have installed 1.2.1", "1.1.2", "")
}

func TestFilesThatNoServerInstallsAreNamed(t *testing.T) {
	m := newMaintainer(t)
	m.lay("1.0.0", "release", "s390x/provd", "s390x/ctl", "s390x/fips/provd", "s390x/fips/check", "s390x/web/index.html")
	save(t, "1.0.0/LICENSE", "text")
	packed := m.expect(0, "", "pack 1.0.0 LICENSE=1.0.0/LICENSE --version 1.0.0 --counter 1 --out a.zip")
	inspected := m.expect(0, "only if its Companions setting names it", "inspect a.zip")
	if !strings.Contains(packed, "files, linux/s390x linux/s390x/fips, ") ||
		strings.Count(inspected, "not installed") != 2 || strings.Contains(inspected, " linux/s390x/web") {
		t.Errorf("%s\n%s", packed, inspected)
	}
	m.expect(0, "", "sign --key release.key a.zip")
	m.expect(0, "no server installs LICENSE, bin/linux/s390x/web/index.html: ",
		"publish a.zip --key release.key --to other --new --counter 1")
	m.expect(0, "1.0.0/LICENSE, not in bin", "publish 1.0.0 --version 1.0.0 K --new")
	if got := strings.Join(m.feed().Releases[0].Archives[0].Platforms, " "); got != "linux/s390x linux/s390x/fips" {
		t.Error(got)
	}

	// An older publisher listed the directory as a variant, and recorded no keys.
	key, err := archive.ParsePrivateKey(m.read("release.key"), "")
	if err != nil {
		t.Fatal(err)
	}
	f, err := publish.Open(t.Context(), publish.Config{Dir: "site", Product: "provd", Keys: []archive.PrivateKey{key}})
	if err != nil {
		t.Fatal(err)
	}
	old := &f.Feed.Releases[0]
	old.Keys, old.Archives[0].Platforms = nil, append(old.Archives[0].Platforms, "linux/s390x/web")
	err = f.Save()
	if f.Close(); err != nil {
		t.Fatal(err)
	}
	m.lay("1.1.0", "other", "s390x/provd", "s390x/fips/provd", "s390x/web/index.html")
	m.ship("does not have the key", "1.1.0", "")
}

func TestPublishRefusesABinaryWithoutTheLibrary(t *testing.T) {
	m := newMaintainer(t)
	save(t, "build/bin/linux/s390x/provd", "#!/bin/sh\nbuild\t-compiler=gc\n")
	m.expect(CodeUsage, "was built without this library", "publish build --version 1.0.0 K --new")
	m.expect(0, "", "pack build --version 1.0.0 --counter 1 --out a.zip")
	m.expect(0, "", "sign --key release.key a.zip")
	m.expect(CodeUsage, "was built without this library", "publish a.zip K --new --counter 1")
	save(t, "build/bin/linux/s390x/provd", "#!/bin/sh\n# compressed\n")
	m.expect(0, "published", "publish build --version 1.0.0 K --new")
}

func TestFeedWithoutItsKeyNeedsConfirmation(t *testing.T) {
	m := newMaintainer(t)
	m.lay("1.0.0", "release next", "s390x/provd")
	m.ship("", "1.0.0", "--new --key next.key")
	m.warns("does not sign the feed any more", "feed renew K")
}

func TestPublishAsksAtATerminal(t *testing.T) {
	m := newMaintainer(t)
	m.lay("1.0.0", "other", "s390x/provd")
	args := upgradeWords("publish 1.0.0 --version 1.0.0 --key release.key --to site --new")

	if r := run(t, setup{width: 80, stdin: "n\n", args: args}); r.code != CodeRefused || len(m.published()) > 0 {
		t.Errorf("declined, and the folder has %d files:\n%s", len(m.published()), r.text())
	}
	if r := run(t, setup{width: 80, stdin: "y\n", args: args}); r.code != CodeOK || len(m.feed().Releases) != 1 {
		t.Errorf("confirmed:\n%s", r.text())
	}
}
