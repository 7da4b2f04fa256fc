package upgradecmd

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
)

func secretFile(t *testing.T, text string) string {
	t.Helper()
	file := t.TempDir() + "/secret"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// A token is read correctly in any file encoding, and from a saved header or response.
func TestTokenAsSaved(t *testing.T) {
	const token = "YWRtaW4.1797000000.c2lnbmVk"
	for _, kept := range []string{token, "Bearer " + token, "bearer  " + token, `{"Token":"` + token + `","Info":{"id":"kvd"}}`} {
		for name, saved := range texttest.Saved(t, kept) {
			if got, err := readToken(secretFile(t, saved)); err != nil || got != token {
				t.Errorf("%.10s..., %s: %q, %v", kept, name, got, err)
			}
		}
	}
	wantText := map[string]string{"a comment line": "a comment in line 1", "a fence of Markdown": "more than one line", "a word processor": "save it as plain text",
		"a page from a browser": "a web page"}
	for name, saved := range texttest.Damaged(token) {
		got, err := readToken(secretFile(t, saved))
		if wantText[name] == "" && got != token || wantText[name] != "" && (err == nil || !strings.Contains(err.Error(), wantText[name])) {
			t.Errorf("%s: want %q, have %q, %v", name, wantText[name], got, err)
		}
	}
	for bad, want := range map[string]string{"two words": "a space", "schlüssel": "beyond ASCII", token + "\n" + token: "more than one line",
		"<html>log in</html>\n<p>": "a web page", "{\"Token\": \"" + token + "\",}": "the answer of a server"} {
		var usage *usageError
		if got, err := readToken(secretFile(t, bad)); !errors.As(err, &usage) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is taken for a token: %q, %v", bad, got, err)
		}
	}
}
