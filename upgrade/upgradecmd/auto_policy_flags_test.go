package upgradecmd

import (
	"strings"
	"testing"
)

func TestAutoKeepsOmittedFlags(t *testing.T) {
	const strict = "install --window Sat_02:00_2h --only patch --min-age 7d --wariness 1 --by-zone --max-down 2"
	const all = "install --window 'Sat 02:00 2h' --min-age 7d --only patch --wariness 1 --bake-time 1h " +
		"--by-zone --max-down 2"
	tests := []struct {
		commands []string // follow strict
		code     int      // of the last one
		want     string   // the policy in the end
	}{
		{commands: []string{"install"}, want: all},
		{commands: []string{"install --min-age 2d"}, want: strings.Replace(all, "7d", "2d", 1)},
		{commands: []string{"off", "notify", "install"}, want: all},
		{commands: []string{"download --only minor", "install"}, want: strings.Replace(all, "patch", "minor", 1)},
		{commands: []string{"off", "download"}, want: "download --min-age 7d --only patch --wariness 1"},
		{commands: []string{"install --window="}, code: CodeUsage, want: all},
		{commands: []string{"download --window Sun_02:00_2h"}, code: CodeUsage, want: all},
		{commands: []string{"--window default"}, code: CodeUsage, want: all},
		{
			commands: []string{
				"install --window default --only default --min-age default --wariness default --max-down default " +
					"--by-zone=false",
				"off",
				"install",
			},
			want: "install --min-age 1d --bake-time 1h",
		},
	}
	for _, tc := range tests {
		operate(t, []string{"m1"}, func(o *operator) {
			o.expect(0, "auto "+strict, "")
			last := len(tc.commands) - 1
			for _, command := range tc.commands[:last] {
				o.expect(0, "auto "+command, "")
			}
			o.expect(tc.code, "auto "+tc.commands[last], "")

			_, policy, _ := strings.Cut(o.expect(0, "auto", ""), "Policy ")
			rest, ok := strings.CutPrefix(policy, tc.want)
			if !ok || strings.HasPrefix(rest, " --") {
				o.T.Errorf("after %q, the policy is %q, want %q", tc.commands, policy, tc.want)
			}
		})
	}
}
