package upgradecmd

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The fake server refuses upgrades, and passes the check of a restart. So the exit code shows what it was asked.
func TestCheckAsksAboutRestart(t *testing.T) {
	makeArchive(t)
	tests := []struct {
		script, line   string
		packaged, asks bool
	}{
		{script: "alone-finished", line: "check", packaged: true, asks: true},
		{script: "alone-finished", line: "check", packaged: false, asks: false},
		{script: "alone-finished", line: "check ./provd-4.12.0.zip", packaged: true, asks: false},
		{script: "alone-finished", line: "check --forget m3", packaged: true, asks: false},
		{script: "alone-staged", line: "check", packaged: true, asks: false},
	}
	for _, tc := range tests {
		disable := func(s *script) {
			s.Check = &api.CheckReport{Checks: []api.Check{
				{ID: "upgrades-enabled", Member: "m1", Severity: api.Blocker, Result: api.Fail},
			}}
			s.Begin.Members["m1"]["packaged"] = tc.packaged
		}
		r := run(t, setup{script: tc.script, single: true, change: disable, args: upgradeWords(tc.line)})
		want := CodeRefused
		if tc.asks {
			want = CodeOK
		}
		if r.code != want {
			t.Errorf("%+v:\n%s", tc, r.text())
		}
	}
}
