package upgradecmd

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/preview"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (c crowdScreen) at(width int, more ...string) setup {
	s := setup{script: "cluster", single: true, width: width, change: c.play, args: append(upgradeWords(c.line), more...)}
	if width > 0 {
		s.stdin = c.stdin
	}
	return s
}

// live returns the terminal's contents while a run of c is watched.
func (c crowd) live(t *testing.T) (text string) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, crowdScreen{line: "status --watch", play: c.screens(0)[2].play}.at(80))
		time.Sleep(screen.RedrawEvery + screen.RedrawEvery/2)
		synctest.Wait()
		text = r.screen.Text()
		r.signals <- os.Interrupt
		r.wait(t)
	})
	return text
}

func TestGoldenCrowds(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	makeArchive(t)
	for _, c := range []crowd{{n: 15, waves: "1,3"}, {n: 30, waves: "1,3,30%"}, {n: 1000, waves: "1,5%,25%"}} {
		var tty, pipe strings.Builder
		for _, scene := range c.screens(min(c.n, 8)) {
			if c.n <= situation.MaxListed && !slices.Contains([]string{"working", "tolerated", "plan", "rollback-now"}, scene.name) {
				continue
			}
			tty.WriteString(run(t, scene.at(80)).text() + "\n")
			if slices.Contains([]string{"working", "check-refused", "run"}, scene.name) {
				pipe.WriteString(run(t, scene.at(0)).text() + "\n")
			}
		}
		golden(t, fmt.Sprintf("waves-%d-tty", c.n), tty.String()+"$ provd upgrade status --watch\n"+c.live(t))
		golden(t, fmt.Sprintf("waves-%d-plain", c.n), pipe.String())
	}
}

// fitsScreen fails unless text is at most 24 lines of so many columns, without control characters.
func fitsScreen(t *testing.T, name, text string, columns int) {
	t.Helper()
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	wide := slices.ContainsFunc(lines, func(line string) bool { return term.Width(line) > columns })
	if len(lines) > 24 || wide || strings.Contains(text, "\x1b") {
		t.Errorf("%s: %d lines, or one that is not text of %d columns:\n%.4000s", name, len(lines), columns, text)
	}
}

// plainColumns is ample for a machine-readable line, but too small for a list of members.
const plainColumns = 600

// Before a merge the fleet has 1,000 members.
func TestEveryScreenFitsAtTenThousand(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	crowds := []crowd{{n: 1000, waves: "1,5%,25%", long: true, sick: true}}
	if tiertest.Runs(t, tiertest.Proof) {
		crowds = []crowd{{n: 10_000, waves: "1"}, {n: 10_000, waves: "1,5%,25%", long: true, sick: true}}
	}
	for _, c := range crowds {
		v := term.View{Width: 80, Height: 24, Brief: true, Now: begun, Loc: time.UTC,
			Hint: func(words ...string) string { return "provd upgrade " + strings.Join(words, " ") }}
		plain := v
		plain.Plain = true
		fits := func(name string, tty, pipe []string) {
			t.Helper()
			fitsScreen(t, name, strings.Join(tty, "\n"), v.Width)
			fitsScreen(t, name+" in a pipe", strings.Join(pipe, "\n"), plainColumns)
		}
		for state, s := range map[string]api.Status{
			"idle": c.status("none", c.n, 0, false), "staging": c.status("staging", 0, 0, false),
			"working": c.status("working", c.n/3, 50, true), "failed": c.status("failed", c.n/3, 0, true),
			"finished": c.status("finished", c.n, 0, false), "tolerated": c.status("finished", c.n, 0, true),
		} {
			fits("status, "+state, statusOf(v, s), statusOf(plain, s))
			fits("question, "+state, nil, append(preview.Rollback(&s, preview.Estimate(&s, &api.RollbackOptions{}), nil).Effects, screen.MemberStatesText(&s), cancelConsequences(&s), screen.RunningText(&s),
				strings.Join(situation.RollbackWarnings(&s), " ")))
			if situation.Ended(&s) {
				fits("result, "+state, screen.EndingText(v, &s), screen.EndingText(plain, &s))
			} else {
				fits("watch, "+state, watchOf(v, s), nil)
			}
		}
		for _, fails := range []bool{false, true} {
			r := *c.check(fails)
			next := screen.Commands{Again: []string{"check"}, Run: []string{"start"}}
			fits("check", screen.CheckText(v, r, next, false), screen.CheckPlain(plain, r))
			fits("plan", screen.PlanText(v, c.plan(fails), next), refusalLines(plain, CodeRefused, refusalOf(r.Checks), ""))
		}
	}
}

// The same for whole commands, with fewer members: most of their time goes into JSON.
func TestEveryCommandFits(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	makeArchive(t)
	c := crowd{n: 120, waves: "1,5%,25%", long: true, sick: true}
	for _, scene := range c.screens(4) {
		r := run(t, scene.at(0))
		fitsScreen(t, scene.name+" in a pipe", r.out.String()+r.err.String(), plainColumns)
		text := run(t, scene.at(80)).screen.Text()
		if progress, result, isWatch := strings.Cut(text, "\n\n! finished"); isWatch { // each has a screen
			fitsScreen(t, scene.name+", the result", result, 80)
			text = progress
		}
		fitsScreen(t, scene.name, text, 80)
	}
	for _, c := range []crowd{c, {n: situation.MaxListed, waves: "1,100%"}} {
		if live := c.live(t); !strings.Contains(live, " done") {
			t.Errorf("%+v: the live line has lost the progress:\n%s", c, live)
		}
	}
}

// With many turns in flight the run always waits for one of them, and each time for another.
func TestBriefWatchReportsOnlyLongWaits(t *testing.T) {
	c := crowd{n: 30, waves: "1,50%"}
	r := run(t, crowdScreen{line: "status --watch", play: func(s *script) {
		s.Begin, s.AtOnce = becomes("", c.status("working", 1, 15, false)), nil
		for i := range 10 {
			s.AtOnce = append(s.AtOnce, change{After: "2s",
				Status: map[string]any{"waiting": map[string]any{"reason": "NotBackYet", "member": c.id(i), "since": "@0s"}}})
		}
		s.AtOnce = append(s.AtOnce, becomes("45500ms", c.status("finished", c.n, 0, false)))
	}}.at(0))
	if out := r.out.String(); strings.Count(out, " waiting ") != 1 || !strings.Contains(out, " waiting reason=NotBackYet for=m10 ") {
		t.Error(r.text())
	}
}

// A rollback that leaves a member behind has failed, unless that was within its budget.
func TestToleratedFailuresKeepTheExitCode(t *testing.T) {
	s := crowd{n: 10, waves: "1,50%"}.status("finished", 10, 0, true)
	s.Fleet, s.Run.Kind = nil, tracking.KindRollback
	if codeOfState(situation.Result(&s)) != CodeOK {
		t.Errorf("exit code %d", codeOfState(situation.Result(&s)))
	}
}

func TestAllShowsEverybody(t *testing.T) {
	makeArchive(t)
	c := crowd{n: 30, waves: "1,10%,50%"}
	for _, scene := range c.screens(2) {
		if verb := strings.Fields(scene.line)[0]; verb != "status" && verb != "plan" && verb != "check" {
			continue
		}
		for _, width := range []int{0, 80} {
			words := screen.SetOf(strings.Fields(run(t, scene.at(width, "--all")).text()))
			for i := range c.n {
				if !words[c.id(i)] {
					t.Errorf("%s --all at %d columns lacks %s", scene.name, width, c.id(i))
				}
			}
		}
	}
	var s api.Status
	r := run(t, c.screens(2)[2].at(0, "-o", "json"))
	if err := json.Unmarshal([]byte(r.out.String()), &s); err != nil || len(s.Members) != c.n {
		t.Errorf("JSON has %d members: %v", len(s.Members), err)
	}
}
