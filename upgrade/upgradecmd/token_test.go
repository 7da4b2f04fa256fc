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

	unusable := texttest.Damaged(token)
	delete(unusable, "indented")
	delete(unusable, "non-breaking spaces") // the token has no space to replace
	unusable["two words"] = token + " " + token
	unusable["two lines"] = token + "\n" + token
	unusable["invalid JSON"] = `{"Token": "` + token + `",}`
	for name, saved := range unusable {
		file := secretFile(t, saved)
		got, err := readToken(file)
		if !errors.As(err, new(*usageError)) || !strings.Contains(err.Error(), file) || strings.Contains(err.Error(), token) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
