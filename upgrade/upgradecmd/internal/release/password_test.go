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

// Only a byte-order mark and the last line end are stripped from a password; spaces and # belong to it.
func TestPasswordAsSaved(t *testing.T) {
	const password = "# correct horse"
	for name, saved := range texttest.Saved(t, password) {
		got, err := readNewPassword(secretFile(t, saved))
		switch name {
		case "blank lines":
			if err == nil || !strings.Contains(err.Error(), "begins with a blank line") {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		case "spaces behind", "non-breaking spaces behind":
			if got != strings.TrimSuffix(saved, "\n") {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		default:
			if got != password {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		}
	}
	if got, err := readNewPassword(secretFile(t, "# made by hand\n"+password)); err == nil {
		t.Errorf("a comment became part of the password %q", got)
	}
	for _, made := range []string{" # correct horse ", "two\nlines", "\x80\x00\xff\x1a\xa0\x01\x02", "\"", "pässword"} {
		if got, err := readNewPassword(secretFile(t, made+"\n")); err != nil || got != made {
			t.Errorf("%q became %q, %v", made, got, err)
		}
	}
}
