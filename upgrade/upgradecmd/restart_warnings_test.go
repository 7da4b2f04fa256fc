package upgradecmd

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

func TestRestartWarnsOnlyIfItRestarts(t *testing.T) {
	const flags, hook = "flags and environment", "no Startable hook"
	tests := []struct {
		name, atPath string
		refused      bool
		wantWarnings bool
	}{
		{name: "a new file", atPath: "other", wantWarnings: true},
		{name: "a refused file", atPath: "other", refused: true},
		{name: "the running file"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			member := map[string]any{"packaged": true, "at_path": test.atPath}
			r := run(t, setup{script: "alone", single: true, args: strings.Fields("upgrade restart --installed --yes"),
				change: func(s *script) {
					s.Before = []change{{Members: map[string]map[string]any{"m1": member}}}
					if test.refused {
						refusal := httpapi.Error{Code: 409, Type: "Conflict", Reason: "Downgrade", Messages: []string{"no"}}
						s.Refuse = map[string]httpapi.Error{"restart": refusal}
					}
				}})

			text := r.text()
			if strings.Contains(text, flags) != test.wantWarnings || strings.Contains(text, hook) != test.wantWarnings {
				t.Errorf("want warnings: %t, got:\n%s", test.wantWarnings, text)
			}
			if strings.Contains(text, "first member") {
				t.Errorf("a single server has no first member:\n%s", text)
			}
		})
	}
}

func TestRestartAndRollbackNameSideEffects(t *testing.T) {
	const seen = "standard input can be read only once"
	piped := func(s *script) {
		s.Check = &api.CheckReport{Ready: true, Checks: []api.Check{
			{ID: "restart-effects", Member: "m1", Severity: api.Warning, Result: api.Fail, Seen: seen},
		}}
	}
	for _, line := range []string{"restart", "restart --yes --watch=false", "rollback"} {
		r := run(t, setup{script: "alone-finished", single: true, change: piped, args: upgradeWords(line)})
		if !strings.Contains(flat(r.text()), seen) {
			t.Errorf("want a warning:\n%s", r.text())
		}
	}
}
