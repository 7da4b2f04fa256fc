package archive_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
)

// A manifest is the same however it was saved.
func TestManifestAsSaved(t *testing.T) {
	h := goodHead(t)
	text := "{\n  \"product\": \"server\",\n  \"version\": \"1.2.0\",\n  \"counter\": 7,\n  \"expires\": \"2031-02-01T00:00:00Z\"\n}\n"
	want := archive.Manifest{Product: "server", Version: "1.2.0", Counter: 7,
		Expires: time.Date(2031, 2, 1, 0, 0, 0, 0, time.UTC)}
	for name, saved := range texttest.Saved(t, text) {
		h.setManifest(t, saved)
		r, err := h.policy.CheckHead(h.Head)
		if err != nil || r.Manifest != want {
			t.Errorf("%s: %+v, %v", name, r.Manifest, err)
		}
	}
	for name, saved := range texttest.Damaged(text) {
		h.setManifest(t, saved)
		r, err := h.policy.CheckHead(h.Head)
		namesLine := err != nil && strings.Contains(err.Error(), "manifest.json") && strings.Contains(err.Error(), "line ")
		if r.Manifest != want && !namesLine {
			t.Errorf("%s: %+v, %v", name, r.Manifest, err)
		}
	}
}

// Errors name common JSON mistakes and their line.
func TestManifestFaults(t *testing.T) {
	h := goodHead(t)
	good := "{\"product\": \"server\",\n\"version\": \"1.2.0\",\n\"counter\": 7\n}\n"
	for was, c := range map[string]struct{ now, wantText string }{
		`: 7`:           {`: "7"`, `the counter is "7"; it must be a number without quotes`},
		"7\n":           {"7,\n", "line 4: there is a comma after the last value"},
		"\"counter\"":   {"// the number\n\"counter\"", "line 3: there is a comment"},
		"{":             {"# made by hand\n{", "line 1: there is a comment"},
		`"1.2.0"`:       {`1.2`, `"version" is 1.2; it must be a quoted string`},
		`"server"`:      {`“server”`, `line 1: invalid character`},
		"7\n}":          {"7, \"expires\": \"2031-02-01 00:00:00Z\"}", `a time is written "2027-02-01T00:00:00Z"`},
		": 7\n}":        {": 7, \"expires\": \"2031-02-01\"}", `a time is written "2027-02-01T00:00:00Z"`},
		`"counter": 7`:  {`"counter": 7, "created": null`, `"created" is null`},
		"\"counter\": ": {"\"counter\" ", "line 3:"},
	} {
		h.setManifest(t, strings.Replace(good, was, c.now, 1))
		_, err := h.policy.CheckHead(h.Head)
		wantReason(t, err, archive.BadManifest)
		if err != nil && !strings.Contains(err.Error(), c.wantText) {
			t.Errorf("%s: want a word of %q: %v", c.now, c.wantText, err)
		}
	}
}
