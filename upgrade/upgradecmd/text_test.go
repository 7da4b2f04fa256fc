package upgradecmd

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Remedies come from the server in one form and from its library in another.
func TestRemedyText(t *testing.T) {
	for remedy, want := range map[string]string{
		"":                                    "",
		"look at its status":                  "look at its status",
		"Check the address.":                  "check the address",
		"TLS is needed.":                      "TLS is needed.",
		"Mend it. Then stage it once more.":   "Mend it. Then stage it once more.",
		"Ask for the right \"run\" or \"x\".": "ask for the right \"run\" or \"x\"",
	} {
		if got := remedyText(&upgrade.Refusal{Remedy: remedy}); got != want {
			t.Errorf("%q: %q", remedy, got)
		}
	}
}

// A version that nobody knows yet leaves no gap in a sentence.
func TestUnknownVersion(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{{"1.0.0", "", "1.0.0 -> ?"}, {"1.0.0", "1.1.0", "1.0.0 -> 1.1.0"}, {"", "1.1.0", "1.1.0"}} {
		if got := versions(c.from, c.to); got != c.want {
			t.Errorf("from %q to %q: %q", c.from, c.to, got)
		}
	}
}

func TestMeter(t *testing.T) {
	var m meter
	now := time.Unix(0, 0)
	if m.rate(now) != 0 {
		t.Error("a rate before the first byte")
	}
	for i := range 100 {
		m.add(now.Add(time.Duration(i)*100*time.Millisecond), int64(i)*100_000)
	}
	now = now.Add(9900 * time.Millisecond)
	if got := m.rate(now); got != 1_000_000 {
		t.Errorf("rate %v, want 1000000 a second", got)
	}
	if got := m.rate(now.Add(5 * time.Second)); got > 500_001 {
		t.Errorf("rate %v after five seconds of nothing", got)
	}
	if len(m.marks) > 60 {
		t.Errorf("%d marks are kept", len(m.marks))
	}
}

func statusOf(v term.View, s api.Status) []string { return statusText(v, s, situation.Of(s, v.Now)) }

func plainView(v term.View) term.View {
	v.Plain = true
	return v
}
