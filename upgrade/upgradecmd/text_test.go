package upgradecmd

import (
	"io"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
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

func statusOf(v term.View, s api.Status) []string {
	return screen.StatusText(v, &s, situation.Of(&s, v.Now), false)
}

// watchOf returns the permanent lines that a watch prints for s.
func watchOf(v term.View, s api.Status) (lines []string) {
	s.ObservedAt = v.Now
	view := func(time.Duration) term.View { return v }
	reporter := screen.NewReporter(screen.Output{Format: screen.Live, Err: io.Discard, OutView: view, ErrView: view,
		Print: func(more ...string) { lines = append(lines, more...) }})
	reporter.Status(s, v.Now)
	reporter.Close()
	return lines
}

func plainView(v term.View) term.View {
	v.Plain = true
	return v
}
