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

// Of a directory, only the binaries are packed.
func TestPackLeavesOut(t *testing.T) {
	buildDir(t)
	want, _ := packed(t, packArgs(filepath.Join(t.TempDir(), "a.zip"), ".")...)
	command(t, CodeOK, "keygen", "--out", "release", "--no-password")

	wantLeft := []string{"release.key", "release.pub"}
	for name, text := range map[string]string{
		".env":                      "SECRET=1",
		"deploy.sh":                 "#!/bin/sh\n",
		"manifest.json":             "{}",
		"bin/password.txt":          "MZ is how it begins",
		"bin/linux/amd64/.env":      "SECRET=1",
		"bin/linux/amd64/prod.yaml": "secret: 1",
		"bin/linux/amd64/provd~":    s390x,
		"bin/linux/amd64/tool":      "#!/bin/sh\n" + contentOf(t, "release.key"),
	} {
		save(t, name, text)
		wantLeft = append(wantLeft, name)
	}
	slices.Sort(wantLeft)

	taken, left := packed(t, packArgs("a.zip", ".")...)
	if !slices.Equal(taken, want) || !slices.Equal(left, wantLeft) {
		t.Errorf("took %v, want %v; left out %v, want %v", taken, want, left, wantLeft)
	}

	const named = "bin/linux/amd64/prod.yaml"
	taken, left = packed(t, packArgs("b.zip", ".", named)...)
	if !slices.Contains(taken, named) || slices.Contains(left, named) {
		t.Errorf("with a named file: took %v, left out %v", taken, left)
	}
}

// A shell pattern may select the password, which nothing in the file reveals.
func TestPackRefusesThePasswordOfItsKey(t *testing.T) {
	buildDir(t)
	const password = "bin/linux/amd64/password"
	save(t, password, "sesame")

	flags := []string{"--key", "release.key", "--password-file", password}
	r := command(t, CodeUsage, packArgs("a.zip", append(flags, "bin/linux/amd64/provd", password)...)...)
	wantOutput(t, r, "is the password of the signing key")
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
