package main

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/showtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var builds = &servertest.Builds{Product: product, Package: ".", Variables: []string{"main.spoilt"}}

func TestMain(m *testing.M) {
	if tiertest.Selected() == tiertest.Proof {
		builds.Env = []string{"CGO_ENABLED=0"} // a binary with cgo cannot drop its capabilities
	}
	servertest.Main(m, 2, builds) // clusters at a time
}

// startDemo starts the demo command.
func startDemo(t *testing.T, args ...string) *showtest.Demo {
	t.Helper()
	if testing.Short() {
		t.Skip("builds programs and runs a cluster")
	}
	env := []string{showtest.CachingPath(t, builds)}
	return showtest.Start(t, builds.Binary(t, firstVersion), env, append([]string{"demo"}, args...)...)
}

// runDemo runs a demo that must succeed.
func runDemo(t *testing.T, args ...string) *showtest.Demo {
	t.Helper()
	d := startDemo(t, args...)
	if err := d.Wait(); err != nil {
		t.Fatalf("the demo ends with %v", err)
	}
	return d
}

// demoSummary runs a demo, and returns its summary.
func demoSummary(t *testing.T, args ...string) summary {
	t.Helper()
	d := runDemo(t, append([]string{"--json"}, args...)...)
	var s summary
	d.Summary(&s)
	if !s.OK || len(s.Problems) > 0 {
		t.Errorf("problems: %q", s.Problems)
	}
	if len(s.Findings) == 0 || slices.ContainsFunc(s.Findings, func(f finding) bool { return !f.Seen }) {
		t.Errorf("findings: %+v", s.Findings)
	}
	if d.Errs.Text() != "" {
		t.Errorf("--json also says: %s", d.Errs.Text())
	}
	d.Gone()
	return s
}

func TestDemo(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	matrix := tiertest.NewMatrix(t, "3", "errors")
	for name, c := range map[string]struct{ args, want string }{
		"3":        {"--member-timeout 3m", "✓ the leader goes last"},
		"5":        {"--member-timeout 3m --members 5", "✓ the leader goes last"},
		"rollback": {"--member-timeout 14s --break START", "✓ it serves its previous binary again"},
		"errors":   {"--break ERRORS", "Canary analysis on m"},
		"leading":  {"--break LEADING", "✓ the new leader gives up leadership"},
		"apply":    {"--break APPLY", "✓ no replica is reported damaged"},
	} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			d := runDemo(t, strings.Fields(c.args)...)
			text := d.Out.Text() + d.Errs.Text()
			for _, want := range []string{"✓ serving", "upgrade sign", c.want, "✓ no acknowledged write is lost"} {
				if !strings.Contains(text, want) {
					t.Errorf("the output lacks %q", want)
				}
			}
			fitsTwoScreens(t, text)
			d.Gone()
		})
	}
}

// fitsTwoScreens checks text against two screens of 80x24. Warnings depend on the machine and do not count.
func fitsTwoScreens(t *testing.T, text string) {
	t.Helper()
	text = regexp.MustCompile(`(?m)^! .*\n(  .*\n)*`).ReplaceAllString(text, "")
	if n := strings.Count(text, "\n"); n > 48 {
		t.Errorf("the demo prints %d lines, want at most 48", n)
	}
	for line := range strings.SplitSeq(text, "\n") {
		if n := len([]rune(line)); n > 80 {
			t.Errorf("a line has %d columns, want at most 80: %s", n, line)
		}
	}
}

func TestDemoJSON(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			s := demoSummary(t, "--members", fmt.Sprint(size), "--member-timeout", "3m")
			if len(s.Members) != size || len(s.Order) != size || s.Status != "finished" || s.Lost != 0 || s.Writes.Sent == 0 || s.Writes.Failed != 0 ||
				s.Gap <= 0 || s.Total <= 0 || s.BareSum <= 0 || s.FinalState == "" || len(s.Transcript) == 0 {
				t.Errorf("summary: %+v", s)
			}
			for _, m := range s.Members {
				if m.VersionBefore != demoOld || m.VersionAfter != demoNew || m.PIDBefore != m.PIDAfter || m.DigestBefore == m.DigestAfter || m.Took <= 0 || m.BareRestart <= 0 {
					t.Errorf("member: %+v", m)
				}
			}
			if size > 1 && (len(s.Handoffs) == 0 || s.Order[size-1] != s.LeaderBefore && len(s.Handoffs) == 1) {
				t.Errorf("order %q, first leader %s, hand-offs %+v", s.Order, s.LeaderBefore, s.Handoffs)
			}
		})
	}
}

func TestDemoBroken(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	for _, name := range breakNames() {
		t.Run(name, func(t *testing.T) {
			timeout := cmp.Or(map[string]string{"START": "14s", "REJOIN": "14s"}[name], "3m")
			s := demoSummary(t, "--break", name, "--member-timeout", timeout)
			want := cmp.Or(map[string]string{"ARCHIVE": "none", "LEADER": "finished"}[name], "failed")
			if s.Status != want || s.Lost != 0 || s.Break != name || s.Promised == "" {
				t.Errorf("summary: %+v", s)
			}
			story := map[string]string{"START": demoNew + " exited 3 times", "REJOIN": "in the same process",
				"ERRORS": "Canary analysis", "APPLY": "checksum"}[name]
			printed := strings.Join(s.Story, "\n")
			if story == "" && printed != "" || !strings.Contains(printed, story) || story != "" && len(s.Story) != 7 {
				t.Errorf("it tells:\n%s", printed)
			}
			if want == "failed" && (s.FailedMember == "" || len(s.Order) != 0 && name != breakLeading) {
				t.Errorf("failed %q, done %q", s.FailedMember, s.Order)
			}
		})
	}
}

// Ctrl-C stops the demo at any point, and leaves nothing behind.
func TestDemoInterrupted(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	for name, when := range map[string]string{
		"while it serves":     "✓ serving",
		"while it hands over": demoOld + "    leader",
	} {
		t.Run(name, func(t *testing.T) {
			d := startDemo(t)
			d.Out.Await(when)
			d.Interrupt()
			var exit *exec.ExitError
			if err := d.Wait(); !errors.As(err, &exit) || !exit.Exited() {
				t.Errorf("the demo ends with %v, want a code of its own", err)
			}
			d.Gone()
		})
	}
}

func TestDemoKept(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	d := runDemo(t, "--keep")
	if n := len(d.Alive()); n != 6 {
		t.Fatalf("%d processes are left, want three members and the watchdogs of their observation", n)
	}
	goOn, end := d.ManualSteps()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	out := d.Shell(goOn)
	if !strings.Contains(out, "finished") || !strings.Contains(out, demoNew) || !strings.Contains(out, `"value":"blue"`) {
		t.Errorf("the commands print:\n%s", out)
	}
	d.Shell(end)
	d.Ended()
	d.Gone()
}

func TestDemoRefused(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, args := range [][]string{{"--members", "2"}, {"--break", "NOTHING"}, {"--break", "LEADER", "--members", "1"}} {
		d := startDemo(t, args...)
		if err := d.Wait(); err == nil || !strings.HasPrefix(d.Errs.Text(), "error: "+args[0]) {
			t.Errorf("%q: %v, %s", args, err, d.Errs.Text())
		}
		d.Gone()
	}
}
