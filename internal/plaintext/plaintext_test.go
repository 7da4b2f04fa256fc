package plaintext_test

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
)

func TestDecode(t *testing.T) {
	const text = "schlüssel 🔑\nzwei"
	for name, saved := range texttest.Saved(t, text) {
		if got := strings.TrimSpace(string(plaintext.Trimmed([]byte(saved)))); got != text {
			t.Errorf("%s: %q", name, got)
		}
	}
	for _, same := range []string{"", "\x00\x01\xff", "\xff"} {
		if got := string(plaintext.Decode([]byte(same))); got != same {
			t.Errorf("%q became %q", same, got)
		}
	}
}

func TestLines(t *testing.T) {
	for name, saved := range texttest.Saved(t, "# who may upgrade\n\neins\nzwei # drei\n") {
		var got []string
		last := 0
		for n, line := range plaintext.Lines([]byte(saved)) {
			got, last = append(got, line), n
		}
		if strings.Join(got, "|") != "eins|zwei # drei" || last < 4 {
			t.Errorf("%s: %q, the last in line %d", name, got, last)
		}
	}
}

func TestIsWord(t *testing.T) {
	for text, want := range map[string]bool{
		"YWRt.17=": true, "": false, "a b": false, `"a"`: false, "'a'": false, "a\x00b": false, "ü": false,
	} {
		if got := plaintext.IsWord(text); got != want {
			t.Errorf("IsWord(%q) = %v", text, got)
		}
	}
}
