package archive_test

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
)

// If an editor has saved sha256sums again, before or after signing, the error names the change.
func TestSumsAsSaved(t *testing.T) {
	h := goodHead(t)
	good := string(h.Sums)
	wantText := map[string]string{
		"as it is": "", "no last line": "has no line end after its last line", "blank lines": "line 1 is blank",
		"Windows": "Windows line ends", "old Mac": "Windows line ends", "Notepad": "a byte-order mark",
		"PowerShell": "a byte-order mark", "UTF-16, big end first": "a byte-order mark",
		"spaces behind": "spaces around its name", "non-breaking spaces behind": "spaces around its name",

		"a comment line": "line 1 is a comment", "a spreadsheet": "line 1 is not a digest",
		"non-breaking spaces": "line 1 is not a digest", "indented": "line 1 begins with a space",
		"a sign without width": "line 1 is not a digest", "a mark in the middle": "line 1 is blank",
		"UTF-16 without a mark": "has no line end after its last line",
		"the end mark of DOS":   "has no line end after its last line",
		"a word processor":      "has no line end after its last line",
		"a page from a browser": "line 1 is not a digest, two spaces and a name",
		"a fence of Markdown":   "line 1 is not a digest, two spaces and a name",
	}
	for _, forms := range []map[string]string{texttest.Saved(t, good), texttest.Damaged(good)} {
		for name, saved := range forms {
			want, known := wantText[name]
			if !known {
				t.Errorf("%s: nobody has said what becomes of it", name)
			}
			h.Sums = []byte(saved)
			_, signed := h.policy.CheckHead(h.Head)
			unsigned := h.policy
			unsigned.Keys, unsigned.AllowUnsigned = nil, true
			_, plain := unsigned.CheckHead(archive.Head{Sums: h.Sums, Manifest: h.Manifest, Sizes: h.Sizes})
			if want == "" {
				wantReason(t, signed, "")
				wantReason(t, plain, "")
				continue
			}
			wantReason(t, signed, archive.BadSignature)
			wantReason(t, plain, archive.BadSums)
			for _, err := range []error{signed, plain} {
				if err != nil && !strings.Contains(err.Error(), want) {
					t.Errorf("%s: want a word of %q: %v", name, want, err)
				}
			}
		}
	}
}
