package upgradecmd

import (
	"strings"
	"testing"
)

func TestRepeatedFlags(t *testing.T) {
	for _, line := range []string{"auto install --window a --window b", "auto install --window a --window="} {
		r := run(t, setup{script: "cluster", args: upgradeWords(line)})
		if r.code != CodeUsage || len(r.server.asked) > 0 || !strings.Contains(r.err.String(), "would be lost") {
			t.Errorf("want a usage error before any request:\n%s", r.text())
		}
	}
	for line, want := range map[string]string{
		"status -o text -o json":                 `--output is given more than once; using the last value, "json"`,
		"plan --max-failures 1 --max-failures 9": `using the last value, "9", and ignoring "1"`,
		"plan --bake-time 3h --bake-time 1d":     `using the last value, "1d"`,
		"status --timeout 60s --timeout 1m":      "",
		"plan --forget m1 --forget m2":           "",
	} {
		r := run(t, setup{script: "cluster", args: upgradeWords(line)})
		if stderr := flat(r.err.String()); r.code != CodeOK || !strings.Contains(stderr, want) || want == "" && stderr != "" {
			t.Errorf("want success and %q:\n%s", want, r.text())
		}
	}
	r := run(t, setup{args: upgradeWords("feed renew --to a --to b --key-env SECRET1 --key-env SECRET2")})
	if stderr := flat(r.err.String()); strings.Count(stderr, "using the last") != 2 || strings.Contains(stderr, "SECRET") {
		t.Errorf("want two warnings and no secret:\n%s", r.text())
	}
}

func TestAutoReportsLoosenedRestrictions(t *testing.T) {
	const strict = "auto install --window Sat_02:00_2h --only patch --min-age 7d --by-zone --max-failures 0"
	operate(t, []string{"m1"}, func(o *operator) {
		for _, c := range []struct{ from, to, want string }{
			{strict, "auto install --bake-time 2h", `drops --by-zone; drops --max-failures "0"; ` +
				`drops --min-age "7d"; drops --only "patch"; drops --window "Sat`},
			{strict, strict + " --channel beta", `adds --channel "beta"`},
			{strict, "auto off", "drops --window"},
			{"auto install", "auto install --bake-time 0", `changes --bake-time from "1h" to "0"`},
			{"auto download --wariness 1", "auto download", "drops --wariness"},
			{strict, strict + " --retry-rolled-back", "adds --retry-rolled-back"},
			{strict + " --retry-rolled-back", strict + " --retry-rolled-back", ""},
			{strict + " --retry-rolled-back", strict, ""},
			{strict, strict, ""},
			{"auto install", strict, ""},
			{"auto install", "auto off", ""},
			{"auto notify", "auto install --min-age 0", ""},
		} {
			o.expect(0, c.from, "")
			if out := o.expect(0, c.to, c.want); strings.Contains(out, "new policy") != (c.want != "") {
				o.T.Errorf("%s, then %s: %s", c.from, c.to, out)
			}
		}
		for _, c := range []struct {
			line, answer string
			code         int
		}{{"install", "n", CodeRefused}, {"install", "y", 0}, {"install --yes", "n", 0}, {"off", "n", 0}} {
			o.expect(0, strict, "")
			r := start(o.T, setup{args: upgradeWords("auto " + c.line), single: true, config: o.connect, width: 100,
				stdin: c.answer + "\n"})
			r.wait(o.T)
			if kept := strings.Contains(o.expect(0, "auto"), "Sat 02:00"); r.code != c.code || kept != (c.code != 0) {
				o.T.Errorf("answer %s, window kept: %t\n%s", c.answer, kept, r.text())
			}
		}
	})
}
