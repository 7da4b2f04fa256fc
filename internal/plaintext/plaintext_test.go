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
		lines := strings.Split(strings.TrimSpace(string(plaintext.Unix([]byte(saved)))), "\n")
		for i := range lines {
			lines[i] = plaintext.Trim(lines[i])
		}
		if got := strings.Join(lines, "\n"); got != text {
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

func TestTrace(t *testing.T) {
	for name, want := range map[string]string{
		"as it is": "", "no last line": "", "blank lines": "", "Windows": "Windows line ends",
		"Notepad":    "byte-order mark",
		"PowerShell": "UTF-16", "UTF-16, big end first": "UTF-16", "old Mac": "old Macs",
		"UTF-16 without a mark": "UTF-16",
	} {
		got := plaintext.DescribeEncoding([]byte(texttest.Saved(t, "a text\nof two lines\n")[name]))
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// Fault reports invisible problems, and ignores visible ones.
func TestFault(t *testing.T) {
	const text = "a text\nof two \"lines\"\n"
	for name, saved := range texttest.Saved(t, text) {
		if got := plaintext.Fault([]byte(saved)); got != "" {
			t.Errorf("%s: %q", name, got)
		}
	}
	for saved, want := range map[string]string{
		texttest.Damaged(text)["non-breaking spaces"]:   "a non-breaking space in line 1",
		"a text\nof\xa0two":                             "a non-breaking space in line 2",
		texttest.Damaged(text)["a word processor"]:      "save it as plain text",
		texttest.Damaged(text)["a page from a browser"]: "a web page",
		"a text\nof “two” lines\n":                      "a typographic quote in line 2",
		"a\ufefftext":                                   "a byte-order mark in line 1",
		"a text\n\x00of two lines\nand\x00a third":      "a NUL byte in line 3",
		"a\x07text": "the control character 0x07",
	} {
		if got := plaintext.Fault([]byte(saved)); !strings.Contains(got, want) {
			t.Errorf("%q: want %q, have %q", saved, want, got)
		}
	}
	for text, want := range map[string]string{
		"\" a \"": "a", "“a”": "a", "\u200b'a'\u00a0": "a", "a \xa0 \xa0": "a", "a'b": "a'b", "": "",
	} {
		if got := plaintext.Value(text); got != want {
			t.Errorf("the value in %q is %q", text, got)
		}
		if got := plaintext.Cell(text + ",,"); got != want {
			t.Errorf("the cell in %q is %q", text, got)
		}
	}
}
