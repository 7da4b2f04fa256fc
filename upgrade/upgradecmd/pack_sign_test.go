package upgradecmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

func contentOf(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// wantOutput checks that a command has printed each text, however its lines were wrapped.
func wantOutput(t *testing.T, r *running, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(strings.Join(strings.Fields(r.screen.Text()), " "), want) {
			t.Errorf("want %q:\n%s", want, r.text())
		}
	}
}

// pack with keys writes the same bytes as pack followed by sign, and describes the signed file.
func TestPackSigns(t *testing.T) {
	buildDir(t)
	command(t, CodeOK, "keygen", "--out", "old", "--no-password")
	command(t, CodeOK, "keygen", "--out", "new", "--no-password")
	for _, out := range []string{"a.zip", "a.tar.gz"} {
		command(t, CodeOK, packArgs(out, "bin")...)
		command(t, CodeOK, "sign", "--key", "old.key", out)
		command(t, CodeOK, "sign", "--key", "new.key", out)
		want := contentOf(t, out)
		r := run(t, setup{env: map[string]string{"KEY": contentOf(t, "new.key")},
			args: append([]string{"upgrade", "-o", "json"}, packArgs(out, "--key", "old.key", "--key-env", "KEY", "bin")...)})
		var doc struct {
			Unsigned bool
			Release  archive.Release
		}
		err := json.Unmarshal([]byte(r.out.String()), &doc)
		signed := !doc.Unsigned && !doc.Release.Unsigned && len(doc.Release.SignedBy) == 2
		described := doc.Release.Archive == archive.DigestOf([]byte(want)) && doc.Release.Size == int64(len(want))
		if err != nil || !signed || !described || contentOf(t, out) != want {
			t.Errorf("%s differs from the result of sign (%v):\n%s", out, err, r.text())
		}
	}
}

func TestPackThatCannotSignChangesNothing(t *testing.T) {
	hosttest.Needs(t, runtime.GOOS != "windows", "a shell")
	buildDir(t)
	command(t, CodeOK, "keygen", "--out", "release", "--no-password")
	save(t, "a.zip", "an earlier release")
	save(t, "dies", "#!/bin/sh\n# LEADERLAST_PROBE\necho \"key=$KEY.\"\nexit 1\n")
	key := contentOf(t, "release.key")
	t.Setenv("KEY", key)
	dies := "bin/" + runtime.GOOS + "/" + runtime.GOARCH + "/provd=dies"
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--key missing.key bin", CodeError, "missing.key"},
		{"--key= bin", CodeUsage, "specify --key"},
		{"--key-env UNSET bin", CodeUsage, "not set or empty"},
		{"--password-env PASSWORD bin", CodeUsage, "specify --key"},
		{"--key release.key --out ./release.key bin", CodeUsage, "would replace release.key"},
		{"--key release.key --password-file a.zip bin", CodeUsage, "would replace a.zip"},
		{"--key release.key " + dies, CodeUsage, "pack without a key, then sign"},
		{"--key-env KEY " + dies, CodeUsage, `"key=."`}, // the probe does not inherit the key
	} {
		wantOutput(t, command(t, c.code, packArgs("a.zip", strings.Fields(c.args)...)...), c.want)
		left, _ := filepath.Glob(".*")
		if contentOf(t, "a.zip") != "an earlier release" || contentOf(t, "release.key") != key || len(left) > 0 {
			t.Fatalf("%s: replaced a file, or left %v", c.args, left)
		}
	}
}
