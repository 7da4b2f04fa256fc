package upgradecmd

import (
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
)

func (f *fakeServer) noteRollout(r *http.Request) {
	verb, sent := path.Base(r.URL.Path), r.URL.RawQuery
	if r.Body != nil && (verb == "run" || verb == "rollback") {
		body, _ := io.ReadAll(r.Body)
		sent = string(body)
	}
	if strings.Contains(sent, "waves") {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.waves = append(f.waves, verb+" "+sent)
	}
}

const allLimits = "--waves 1,5% --by-zone --max-down 2 --max-failures 0"

func upgradeWords(line string) []string { return strings.Fields("upgrade " + line) }

func TestRolloutIsSent(t *testing.T) {
	const (
		query = " by-zone=1&max-down=2&max-failures=-1&waves=1%2C5%25"
		body  = ` {"rollout":{"waves":"1,5%","by_zone":true,"max_down":"2","max_failures":-1}}`
	)
	for _, c := range []struct {
		line, script string
		change       func(*script)
		want         []string
	}{
		{"./provd-4.12.0.zip", "cluster", nil, []string{"check" + query, "run" + body}},
		{"plan ./provd-4.12.0.zip", "cluster", nil, []string{"plan" + query}},
		{"start", "alone-staged", nil, []string{"run" + body}},
		{"rollback --yes", "cluster-finished", nil, []string{"rollback" + body}},
		{"rollback --now --yes", "cluster-working", backNow, []string{"rollback" + body}},
	} {
		makeArchive(t)
		r := run(t, setup{script: c.script, change: c.change, args: upgradeWords(c.line + " " + allLimits)})
		if r.code != CodeOK || !slices.Equal(r.server.waves, c.want) {
			t.Errorf("%s: sent %q, want %q\n%s", c.line, r.server.waves, c.want, r.text())
		}
	}
}

func TestWrongRolloutIsRefusedBeforeAnyRequest(t *testing.T) {
	makeArchive(t)
	for _, command := range []string{"./provd-4.12.0.zip", "start", "latest", "plan", "rollback", "auto install"} {
		for _, flag := range []string{"--waves=1,0", "--waves=", "--max-down=x", "--max-down=", "--max-failures=-1", "--max-failures=201"} {
			r := run(t, setup{script: "cluster", args: upgradeWords(command + " " + flag)})
			name, _, _ := strings.Cut(flag, "=")
			if r.code != CodeUsage || len(r.server.asked) > 0 || !strings.Contains(r.err.String(), name) {
				t.Errorf("%s %s: asked %q\n%s", command, flag, r.server.asked, r.text())
			}
		}
	}
}

func TestRolloutIsNeverIgnored(t *testing.T) {
	inWaves := func(s *script) {
		s.Begin.Status["waves"] = map[string]any{"rollout": map[string]any{"waves": "1,5%", "by_zone": true, "max_down": "2"}}
	}
	for _, c := range []struct {
		line, script string
		change       func(*script)
		code         int
		want         string
	}{
		{"plan ./provd-4.12.0.zip", "cluster", nil, CodeOK, "--plan 5d1e90 " + allLimits + "\n"},
		{"./provd-4.12.0.zip", "cluster-notready", nil, CodeRefused, "upgrade ./provd-4.12.0.zip " + allLimits + "\n"},
		{"rollback", "cluster-finished", nil, CodeUsage, "rollback --yes --by-zone --max-down 2 --max-failures 0 --waves 1,5%\n"},
		{"start", "cluster-working", nil, CodeRefused, "is in progress without waves or limits"},
		{"start", "cluster-working", inWaves, CodeOK, "is in progress"},
		{"rollback", "cluster-rollback", rollbackInProgress, CodeRefused, "is in progress without waves or limits"},
		{"rollback --now", "cluster-working", stillCancelling, CodeOK, "--max-failures have no effect"},
	} {
		makeArchive(t)
		r := run(t, setup{script: c.script, change: c.change, args: upgradeWords(c.line + " " + allLimits)})
		if r.code != c.code || r.server.got > 0 || !strings.Contains(r.out.String()+r.err.String(), c.want) {
			t.Errorf("%s: uploaded %d bytes; want none, code %d and %q\n%s", c.line, r.server.got, c.code, c.want, r.text())
		}
	}
}

func TestPolicyIsShownAsItIsTyped(t *testing.T) {
	operate(t, []string{"m1"}, func(o *operator) { o.expect(0, "auto install "+allLimits, allLimits) })
}

func TestTyposInWaveFlags(t *testing.T) {
	makeArchive(t)
	for _, command := range []string{"./provd-4.12.0.zip", "start", "latest", "plan", "rollback", "auto install"} {
		for flags, want := range map[string]string{
			"--waves 1 --waves 5": "--waves is given more than once: write the sizes with commas, as in --waves 1,5",
			"--waves 1 5% 25%":    "--waves takes its sizes with commas and without spaces",
			"--waves 1, 5%, 25%":  "--waves takes its sizes with commas and without spaces",
			"--max-failures 0x10": `--max-failures "0x10" is not a whole number`,
		} {
			r := run(t, setup{script: "cluster", args: upgradeWords(command + " " + flags)})
			if r.code != CodeUsage || len(r.server.asked) > 0 || !strings.Contains(r.err.String(), want) {
				t.Errorf("%s %s: asked %q\n%s", command, flags, r.server.asked, r.text())
			}
		}
	}
	r := run(t, setup{script: "cluster", args: upgradeWords("plan --waves 1 --waves 1 --max-failures 010")})
	if !slices.Equal(r.server.waves, []string{"plan max-failures=10&probe=1&waves=1"}) {
		t.Errorf("sent %q\n%s", r.server.waves, r.text())
	}
}
