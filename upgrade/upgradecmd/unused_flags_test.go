package upgradecmd

import (
	"strings"
	"testing"
)

// A flag that has no effect is named, and one that has is not.
func TestUnusedFlags(t *testing.T) {
	makeArchive(t)
	for _, c := range []struct{ script, args, want string }{
		{"", "--waves 1,5% --plan 5d1e90", "--plan and --waves have no effect: no FILE is given"},
		{"", "inspect provd-4.12.0.zip --endpoint https://m1", "--endpoint has no effect: inspect does not contact a server"},
		{"", "feed renew --token-file ./t", "--token-file has no effect: feed does not contact"},
		{"", "feed mirror --token-file ./t --ca-file c", "warning: --ca-file has no effect"},
		{"", "feed require --undo --commit", "--commit has no effect"},
		{"", "sign --password-file ./f --password-env E", "--password-env has no effect"},
		{"cluster", "status -o json --progress plain", "--progress has no effect"},
		{"cluster", "status -o json --progress none", ""},
		{"alone-staged", "start --plan=", "--plan has no effect: it is empty"},
		{"alone-staged", "start --pause-after 1", "--pause-after has no effect: no member is left"},
		{"alone-staged", "cancel --reason why", "--reason has no effect: no run is in progress"},
		{"cluster-working", "start --pause-after 1 --bake-time 1h --plan 000000",
			"--bake-time, --pause-after and --plan have no effect: run 7K3F has already started"},
		{"cluster-working", "start --watch --timeout 1s --reason why --allow-outage",
			"--allow-outage and --reason have no effect"},
		{"cluster-working", "start --plan 5d1e90", ""},
		{"cluster-finished", "start --skip-check dir-space --forget m3 --by-zone", "--skip-check, --forget and --by-zone have no effect"},
	} {
		r := run(t, setup{script: c.script, args: strings.Fields("upgrade " + c.args)})
		if stderr := flat(r.err.String()); !strings.Contains(stderr, c.want) || c.want == "" && stderr != "" {
			t.Errorf("want %q in\n%s", c.want, r.text())
		}
	}
}

// The command that a screen advises in place of this one keeps its flags.
func TestAdviceKeepsFlags(t *testing.T) {
	makeArchive(t)
	for _, c := range []struct {
		script string
		change func(*script)
		args   string
		want   string
	}{
		{"alone", refuseProbe, "./provd-4.12.0.zip --pause-after 010 --reason it's", `upgrade FILE --pause-after 10 --reason it\'s`},
		{"cluster-working", nil, "cancel --reason $why", `upgrade cancel --yes --reason \$why` + "\n"},
		{"cluster-finished", nil, "rollback --reason why", "upgrade rollback --yes --reason why\n"},
	} {
		r := run(t, setup{script: c.script, change: c.change, args: strings.Fields("upgrade " + c.args)})
		if !strings.Contains(r.text(), c.want) {
			t.Errorf("want %q in\n%s", c.want, r.text())
		}
	}
}
