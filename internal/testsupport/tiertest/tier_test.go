package tiertest

import (
	"flag"
	"fmt"
	"strings"
	"testing"
)

// A recorder notes the calls that would end or mark a test.
type recorder struct {
	testing.TB
	calls string
}

func (r *recorder) Attr(key, value string)         { r.calls += key + "=" + value }
func (r *recorder) Skipf(string, ...any)           { r.calls += " skip" }
func (r *recorder) Fatalf(format string, a ...any) { r.calls += fmt.Sprintf(format, a...) }

func TestNeed(t *testing.T) {
	run := flag.Lookup("test.run").Value
	defer run.Set(run.String())
	for _, c := range []struct {
		selected, run string
		needs         Tier
		want          string
	}{
		{"", "", Quick, ""},
		{"", "", CI, "tier=ci skip"},
		{"", "TestLong", Proof, ""},
		{"quick", "TestLong", CI, "tier=ci skip"},
		{"ci", "", CI, ""},
		{"ci", "TestLong", Proof, "tier=proof skip"},
		{"proof", "", CI, ""},
		{"proof", "", Proof, ""},
	} {
		t.Setenv(variable, c.selected)
		run.Set(c.run)
		r := &recorder{TB: t}
		if Need(r, c.needs); r.calls != c.want {
			t.Errorf("%+v: got %q", c, r.calls)
		}
	}
}

func TestUnknownTierFails(t *testing.T) {
	t.Setenv(variable, "full")
	r := &recorder{TB: t}
	if Runs(r, CI); !strings.Contains(r.calls, `LEADERLAST_TIER is "full"`) {
		t.Errorf("got %q", r.calls)
	}
}

func TestMatrix(t *testing.T) {
	for tier, want := range map[Tier]string{CI: "b", Proof: "abc"} {
		t.Setenv(variable, string(tier))
		ran := ""
		m := &Matrix{early: []string{"b", "renamed"}}
		for _, name := range []string{"a", "b", "c"} {
			if m.selects(&recorder{TB: t}, name) {
				ran += name
			}
		}
		if missing := m.missing(); ran != want || len(missing) != 1 || missing[0] != "renamed" {
			t.Errorf("the %s tier runs %q, want %q; missing cases: %q", tier, ran, want, missing)
		}
	}
}

func TestSeed(t *testing.T) {
	t.Setenv(seedVariable, "")
	t.Setenv(variable, string(CI))
	if got := Seed(t); got != 1 {
		t.Errorf("the seed before a merge is %d, want 1", got)
	}
	t.Setenv(variable, string(Proof))
	if a, b, c := Seed(t), Seed(t), Seed(t); a == b && b == c {
		t.Errorf("the proof tier always draws %d", a)
	}
	t.Setenv(seedVariable, "7")
	if got := Seed(t); got != 7 {
		t.Errorf("the requested seed is 7, got %d", got)
	}
}
