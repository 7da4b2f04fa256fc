package upgradecmd

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/leaderlast/leaderlast/archive"
)

func packArgs(out string, what ...string) []string {
	return append([]string{"pack", "--version", "4.12.0", "--counter", "57", "--out", out}, what...)
}

// packed returns the names in the archive, and those that were left out.
func packed(t *testing.T, args ...string) (taken, left []string) {
	t.Helper()
	r := run(t, setup{args: append([]string{"upgrade", "-o", "json"}, args...)})
	var doc struct {
		Release archive.Release
		LeftOut []struct{ Name string } `json:"left_out"`
	}
	if err := json.Unmarshal([]byte(r.out.String()), &doc); err != nil || r.code != CodeOK {
		t.Fatalf("%v: %v\n%s", args, err, r.text())
	}
	for _, f := range doc.Release.Files {
		taken = append(taken, f.Name)
	}
	for _, l := range doc.LeftOut {
		left = append(left, l.Name)
	}
	slices.Sort(left)
	return taken, left
}

func save(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// A directory is packed without secrets and junk files.
func TestPackLeavesOut(t *testing.T) {
	buildDir(t)
	clean, _ := packed(t, packArgs(filepath.Join(t.TempDir(), "a.zip"), ".")...)
	command(t, CodeOK, "keygen", "--out", "release", "--no-password")
	key, err := os.ReadFile("release.key")
	if err != nil {
		t.Fatal(err)
	}
	// These are detected by content, whatever their name or encoding.
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(strings.ReplaceAll(string(key), "\n", "\r\n"))) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	save(t, "notes/pasted.txt", "the key:\r\n\r\n  "+strings.Split(string(key), "\n")[1]+" \r\n")
	save(t, "notes/saved.txt", string(wide))
	save(t, "bin/linux/amd64/tool", string(key))
	save(t, "tls/server.pem", "\ufeff-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n-----BEGIN EC PRIVATE KEY-----\nAA==\n")
	save(t, ".ssh/id", "-----BEGIN OPENSSH PRIVATE KEY-----\n")
	litter := []string{".DS_Store", "._bin", "__MACOSX/x", "bin/Thumbs.db", "bin/linux/amd64/._provd", "desktop.ini",
		".git/HEAD", ".idea/x.xml", "bin/linux/amd64/provd~", "bin/.provd.swp", "bin/linux/#provd#"}
	for _, name := range litter {
		save(t, name, "x")
	}
	if err := os.Symlink("nobody@nowhere.1", ".#provd"); err != nil { // a lock of Emacs
		t.Fatal(err)
	}
	// These only resemble excluded files.
	kept := []string{".gitignore", "www/desktop.ini.txt", "doc/keys.md", "release.pub"}
	save(t, kept[0], "x")
	save(t, kept[1], "x")
	save(t, kept[2], "A key begins with -----BEGIN PRIVATE KEY-----\n")

	want := slices.Concat(clean, kept)
	slices.Sort(want)
	wantLeft := []string{"release.key", "notes/pasted.txt", "notes/saved.txt", "bin/linux/amd64/tool", "tls/server.pem", ".ssh/id", ".#provd"}
	for _, name := range litter {
		top, _, _ := strings.Cut(name, "/")
		if top == "__MACOSX" || top == ".git" || top == ".idea" {
			name = top
		}
		wantLeft = append(wantLeft, name)
	}
	for _, out := range []string{"a.zip", "a.zip", "b.tar.gz", "c.zip"} { // the same again, and others beside it
		taken, left := packed(t, packArgs(out, ".")...)
		if !slices.Equal(taken, want) {
			t.Errorf("%s holds %v, want %v", out, taken, want)
		}
		slices.Sort(wantLeft)
		if !slices.Equal(left, wantLeft) {
			t.Errorf("%s: left out %v, want %v", out, left, wantLeft)
		}
		if !slices.Contains(wantLeft, out) {
			wantLeft = append(wantLeft, out)
		}
	}
	r := command(t, CodeOK, packArgs("a.zip", ".")...)
	for _, want := range []string{"left out release.key, a secret key that signs releases", "bin/linux/amd64/provctl"} {
		if text := strings.Join(strings.Fields(r.text()), " "); !strings.Contains(text, want) {
			t.Errorf("%q is not there:\n%s", want, r.text())
		}
	}
}

// Files listed by a shell glob are filtered too. NAME=FILE accepts anything but a signing key.
func TestPackNamed(t *testing.T) {
	buildDir(t)
	command(t, CodeOK, "keygen", "--out", "release", "--no-password")
	save(t, "bin/linux/amd64/provd~", "x")
	save(t, "server.pem", "-----BEGIN PRIVATE KEY-----\n")
	taken, left := packed(t, packArgs("a.zip", "bin/linux/amd64/provd", "bin/linux/amd64/provd~", "tls/server.pem=server.pem")...)
	if !slices.Contains(taken, "tls/server.pem") || !slices.Equal(left, []string{"bin/linux/amd64/provd~"}) {
		t.Errorf("took %v, left out %v", taken, left)
	}
	os.Remove("a.zip")
	for _, arg := range []string{"bin/linux/amd64/key=release.key", "doc/key=release.key"} {
		if r := command(t, CodeUsage, packArgs("a.zip", "bin", arg)...); !strings.Contains(r.text(), "release.key is a secret key") {
			t.Errorf("%s:\n%s", arg, r.text())
		}
		if _, err := os.Lstat("a.zip"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: left a file", arg)
		}
	}
}

// The advice of pack names the fix, rather than suggesting to pack again.
func TestPackAdvice(t *testing.T) {
	buildDir(t)
	save(t, "bin/linux/amd64/my program", "x")
	if err := os.Symlink("provd", "bin/linux/amd64/link"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"bin/linux/amd64/my program"}, "rename that file"},
		{[]string{"."}, "replace it with a regular file"},
		{[]string{"--version", "1 2", "bin/linux/amd64/provd"}, "fix --product, --version"},
		{[]string{"bin/linux/amd64/provd", "bin/linux/amd64/PROVD=bin/linux/amd64/provd"}, "remove one of the two"},
		{[]string{"doc/x=bin/linux/amd64/provd"}, "put each binary at bin/<os>/<arch>/<name>"},
	} {
		r := command(t, CodeRefused, packArgs("a.zip", c.args...)...)
		if text := strings.Join(strings.Fields(r.text()), " "); !strings.Contains(text, "do "+c.want) || strings.Contains(text, "pack it again if") {
			t.Errorf("%v: want %q\n%s", c.args, c.want, r.text())
		}
	}
}

// Repacking an unpacked archive reports that its manifest is regenerated.
func TestPackMakesManifest(t *testing.T) {
	buildDir(t)
	save(t, "manifest.json", `{"product":"provd","version":"1.0.0"}`)
	save(t, "sha256sums", "")
	save(t, "doc/manifest.json", "{}")
	taken, left := packed(t, packArgs("a.zip", ".")...)
	if !slices.Equal(left, []string{"manifest.json", "sha256sums"}) || !slices.Contains(taken, "doc/manifest.json") {
		t.Errorf("took %v, left out %v", taken, left)
	}
}
