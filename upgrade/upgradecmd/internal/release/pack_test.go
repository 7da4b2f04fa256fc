package release

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

func TestParseExpiry(t *testing.T) {
	now := time.Date(2026, 11, 22, 12, 0, 0, 5, time.UTC)
	for text, want := range map[string]string{
		"2027-02-01":           "2027-02-01T23:59:59Z",
		"2027-02-01T10:00:00Z": "2027-02-01T10:00:00Z",
		"90d":                  "2027-02-20T12:00:00Z",
		"1w":                   "2026-11-29T12:00:00Z",
		"2y":                   "2028-11-21T12:00:00Z",
		"1d12h":                "2026-11-24T00:00:00Z",
	} {
		got, err := parseExpiry(text, now)
		if err != nil || got.Format(time.RFC3339) != want {
			t.Errorf("%s: %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "90", "-1d", "0d", "90days", "6m", "9000y", "2027-13-01"} {
		if got, err := parseExpiry(text, now); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

// A name that the binary reports is shell-quoted in the advice.
func TestPackQuotesItsAdvice(t *testing.T) {
	for want, a := range map[string]peerapi.Answer{
		`--version 1.1\$\(id\)`: {Product: "provd", Version: "1.1$(id)"}, `--product a\;b`: {Product: "a;b", Version: "1.1"},
	} {
		tried := probe{manifest: &archive.Manifest{Product: "provd", Version: "1.1"}}
		if err := tried.matchManifest("provd", a); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v\nwant %s", err, want)
		}
	}
}
