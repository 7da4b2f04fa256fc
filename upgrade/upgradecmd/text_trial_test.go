package upgradecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// After its run is removed, only the member's own report shows that it is on trial.
func TestMemberStillOnTrial(t *testing.T) {
	v := term.View{Now: time.Now(), Loc: time.UTC, Width: 200, Hint: func(words ...string) string { return strings.Join(words, " ") }}
	s := api.Status{Status: "none", Run: &api.StatusRun{ID: "r1"}, Versions: map[string]int{"1": 1, "2": 1}, Members: []api.StatusMember{
		{ID: "m1", Version: "1", Healthy: true}, {ID: "m2", Version: "2", Healthy: true, OnTrial: true},
	}}
	for want, lines := range map[string][]string{
		"m2 is still on trial":                screen.EndingText(v, &s),
		"wait for the end of the trial on m2": statusOf(v, s),
		"on_trial=true":                       statusOf(plainView(v), s),
	} {
		if text := strings.Join(lines, "\n"); strings.Count(text, want) != 1 {
			t.Errorf("%q is not said once:\n%s", want, text)
		}
	}
}
