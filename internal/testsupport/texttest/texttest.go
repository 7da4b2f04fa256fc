// Package texttest generates the variants of a text that editors, spreadsheets and operating systems produce.
package texttest

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// Saved returns named variants of text that differ only in encoding, line endings, blank lines and trailing white
// space. A parser should treat them all alike.
func Saved(t testing.TB, text string) map[string]string {
	t.Helper()
	text = strings.TrimRight(text, "\n") + "\n"
	forms := map[string]string{
		"as it is":      text,
		"no last line":  strings.TrimSuffix(text, "\n"),
		"Windows":       strings.ReplaceAll(text, "\n", "\r\n"),
		"old Mac":       strings.ReplaceAll(text, "\n", "\r"),
		"blank lines":   "\n" + text + "\n \n",
		"spaces behind": strings.ReplaceAll(text, "\n", "  \t\n"),

		"non-breaking spaces behind": strings.ReplaceAll(text, "\n", "\u00a0\n"),
	}
	for name, e := range map[string]encoding.Encoding{
		"Notepad": unicode.UTF8BOM, "PowerShell": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16, big end first": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		saved, err := e.NewEncoder().String(forms["Windows"])
		if err != nil {
			t.Fatal(err)
		}
		forms[name] = saved
	}
	return forms
}

// Damaged returns named variants of text with heavier damage than [Saved], such as added quotes or markup. A parser
// must either accept each as the original, or refuse it.
func Damaged(text string) map[string]string {
	text = strings.TrimRight(text, "\n") + "\n"
	quoted := strings.ReplaceAll(strings.TrimSuffix(text, "\n"), `"`, `""`)
	return map[string]string{
		"a comment line":        "# made by hand\n" + text,
		"a spreadsheet":         `"` + strings.ReplaceAll(quoted, "\n", "\"\n\"") + "\"\n",
		"non-breaking spaces":   strings.ReplaceAll(text, " ", "\u00a0"),
		"indented":              "  " + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n  ") + "\n",
		"a sign without width":  "\u200b" + text,
		"a mark in the middle":  "\n\ufeff" + text,
		"a word processor":      "{\\rtf1\\ansi " + strings.ReplaceAll(text, "\n", "\\par\n") + "}",
		"a fence of Markdown":   "```\n" + text + "```\n",
		"a page from a browser": "<html><body><pre>" + text + "</pre></body></html>\n",
		"UTF-16 without a mark": strings.Join(strings.Split(text, ""), "\x00") + "\x00",
		"the end mark of DOS":   text + "\x1a",
	}
}
