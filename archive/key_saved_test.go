package archive_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
)

// Keys are the same however their files were saved.
func TestKeysAsSaved(t *testing.T) {
	k := newKey(t)
	secret, err := k.Text("")
	if err != nil {
		t.Fatal(err)
	}
	for _, public := range []string{k.Public().Text(), k.Public().String()} {
		for name, saved := range texttest.Saved(t, public) {
			if back, err := archive.ParsePublicKey(saved); err != nil || back != k.Public() {
				t.Errorf("public key, %s: %v, %v", name, back, err)
			}
		}
	}
	for name, saved := range texttest.Saved(t, secret) {
		if back, err := archive.ParsePrivateKey(saved, ""); err != nil || back.Public() != k.Public() {
			t.Errorf("secret key, %s: %v, %v", name, back, err)
		}
	}
	marred, marredSecret := texttest.Damaged(k.Public().Text()), texttest.Damaged(secret)
	for name := range marred {
		back, err := archive.ParsePublicKey(marred[name])
		if back != k.Public() && err == nil {
			t.Errorf("public key, %s: %v, %v", name, back, err)
		}
		private, err := archive.ParsePrivateKey(marredSecret[name], "")
		if private.Public() != k.Public() && err == nil {
			t.Errorf("secret key, %s: %v", name, err)
		}
	}
	_, err = archive.ParsePublicKey(k.Public().Text() + newKey(t).Public().Text())
	if err == nil || !strings.Contains(err.Error(), "more than one public key") {
		t.Errorf("two keys in one file: %v", err)
	}
}

// A setting may name a key by its text or by its file.
func TestReadPublicKey(t *testing.T) {
	k := newKey(t)
	file := filepath.Join(t.TempDir(), "release.pub")
	writeFile(t, file, []byte("# of the build server\n"+k.Public().Text()))
	for _, given := range []string{file, k.Public().String()} {
		if got, err := archive.ReadPublicKey(given); err != nil || got != k.Public() {
			t.Errorf("%s: %v, %v", given, got, err)
		}
	}
	writeFile(t, file, []byte("no key\n"))
	for given, wantText := range map[string]string{file: file, file + "x": "no such file"} {
		if _, err := archive.ReadPublicKey(given); err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("%s: %v", given, err)
		}
	}
}
