package screen

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func TestServerSaysWhyARestartIsChecked(t *testing.T) {
	const note = "The server's own words."
	report := api.CheckReport{Ready: true, Installed: true, Members: []api.MemberBrief{{ID: "m1"}}, Checks: []api.Check{
		{ID: "upgrades-enabled", Severity: api.Warning, Result: api.NotRun, Title: note},
	}}
	v := term.View{Width: 80, Hint: func(words ...string) string { return strings.Join(words, " ") }}

	if lines := CheckText(v, report, Commands{}, false); lines[0] != note {
		t.Errorf("the report does not begin with the server's note: %q", lines)
	}
}
