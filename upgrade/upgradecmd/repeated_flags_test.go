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
