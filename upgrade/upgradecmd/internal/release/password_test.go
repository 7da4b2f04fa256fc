package release

import (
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

// Only an editor's additions are stripped from a password; spaces and # belong to it. Other alterations are reported
// when the key is created, and when it fails to decrypt.
func TestPasswordAsSaved(t *testing.T) {
	const password = "# correct horse"
	wantText := map[string]string{
		"blank lines":                "begins with a blank line",
		"spaces behind":              "has a space at an end, which counts",
		"UTF-16 without a mark":      "is in UTF-16",
		"the same, big end first":    "is in UTF-16",
		"non-breaking spaces behind": "a non-breaking space in it",
		"the same from Windows-1252": "a non-breaking space in it",
		"a NUL byte behind":          "a NUL byte in it",
		"a NUL byte for a line end":  "a NUL byte in it",
		"the end mark of DOS":        "a DOS end-of-file mark in it",

		"a comment line":        "begins with a comment",
		"a spreadsheet":         "is in quotes, which count",
		"non-breaking spaces":   "a non-breaking space in it",
		"indented":              "has a space at an end, which counts",
		"a sign without width":  "a zero-width character in it",
		"a mark in the middle":  "a byte-order mark in it",
		"a word processor":      "has more than one line, and all of them count",
		"a fence of Markdown":   "has more than one line, and all of them count",
		"a page from a browser": "has more than one line, and all of them count",
	}
	for _, forms := range []map[string]string{texttest.Saved(t, password), texttest.Damaged(password)} {
		for name, saved := range forms {
			file := secretFile(t, saved)
			got, err := readSecret(file)
			if err != nil || (got == password) != (wantText[name] == "") {
				t.Errorf("%s: %q, %v", name, got, err)
				continue
			}
			if err := wrongPassword(file, got); !strings.Contains(err.Error(), wantText[name]) {
				t.Errorf("%s: want %q, have %v", name, wantText[name], err)
			}
			_, err = readNewPassword(file)
			if counts := strings.Contains(wantText[name], "count") || wantText[name] == ""; (err == nil) != counts {
				t.Errorf("%s, for a new key: %v", name, err)
			}
		}
	}
	for _, made := range []string{" # correct horse ", "two\nlines", "\x80\x00\xff\x1a\xa0\x01\x02", "\"", "pässword"} {
		if got, err := readNewPassword(secretFile(t, made+"\n")); err != nil || got != made {
			t.Errorf("%q became %q, %v", made, got, err)
		}
	}
}
