package humanize

import (
	"testing"
	"time"
)

func TestParseSpan(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "90m": 90 * time.Minute, "1d12h": 36 * time.Hour, "1w": 7 * day, "2w3d": 17 * day, "1y": 365 * day,
	} {
		if got, ok := ParseSpan(text); got != want || !ok {
			t.Errorf("%q: %v, %v", text, got, ok)
		}
	}
	for _, text := range []string{"", "w", "3", "-1w", "1d-1h", "1.5w", "1d1w", "53w", "1y1s", "2y", "65535y", "1day"} {
		if got, ok := ParseSpan(text); ok {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

// Whatever Span prints can be given to a flag again.
func TestSpan(t *testing.T) {
	for _, text := range []string{"0s", "500ms", "10s", "1m", "1m30s", "10m", "1h", "1h0m5s", "2h30m", "1d", "36h", "3d"} {
		d, ok := ParseSpan(text)
		if got := Span(d); !ok || got != text {
			t.Errorf("%s is printed as %s", text, got)
		}
	}
}
