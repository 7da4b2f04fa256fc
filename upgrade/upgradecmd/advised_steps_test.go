package upgradecmd

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// An adviceScene is a state of the servers, and the advice for it.
type adviceScene struct {
	name   string // may be empty if the reason is enough
	reason string // the reason that the status shows; may be empty
	on     topology
	config func(d *drill, id string, c *upgrade.Config)
	enter  func(d *drill)
	verify func(d *drill) // further assertions, in a drill of their own

	refused string // a command that is refused for the reason; the advice is then that of AfterRefusal
	code    int    // of status --exit-code
	watched int    // the exit code of status --watch, if that is advised
	advice  string // the steps, separated by "; ", with manualStep for those without a command
}

const manualStep = "manual"

func adviceScenes(t *testing.T) []adviceScene {
	return slices.Concat(waitScenes(), failureScenes(), trustScenes(t), irreversibleScenes(), rollbackScenes(),
		refusalScenes(), dataScenes(), restScenes(), fleetScenes(), feedScenes(), leaderScenes(), drainScenes())
}

func TestEveryReasonHasAnAdviceScene(t *testing.T) {
	scenes := adviceScenes(t)
	for reason := range situation.Table() {
		if !slices.ContainsFunc(scenes, func(s adviceScene) bool { return s.reason == reason && s.refused == "" }) {
			t.Errorf("no scene drives the engine into %s", reason)
		}
	}
}

// Each advised command is run on fresh servers, after the manual step if one precedes it. Before a merge, a scene runs
// its first command, and any other that no earlier scene has run.
func TestAdvisedStepsWork(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	all, followed := tiertest.Runs(t, tiertest.Proof), map[string]bool{}
	for _, s := range adviceScenes(t) {
		t.Run(strings.TrimSpace(s.reason+" "+s.name), func(t *testing.T) {
			commands, manual := strings.CutPrefix(s.advice, manualStep)
			afterManual := manual
			for i, command := range strings.Split(strings.TrimPrefix(commands, "; "), "; ") {
				afterManual = afterManual || command == manualStep
				if command != "" && command != manualStep && (all || i == 0 || !followed[command]) {
					followed[command] = true
					enginetest.InBubble(t, command, func(t *testing.T) { newDrill(t, s).follow(s, command, afterManual) })
				}
			}
			if commands == "" || s.verify != nil || situation.ReasonOf(s.reason).Wait != 0 {
				enginetest.InBubble(t, "no command", func(t *testing.T) { newDrill(t, s).observe(s, manual) })
			}
		})
	}
}

func adviceOf(steps []situation.Step) string {
	var all []string
	for _, step := range steps {
		all = append(all, cmp.Or(strings.Join(step.Command, " "), manualStep))
	}
	return strings.Join(slices.CompactFunc(all, func(a, b string) bool { return a == b && a == manualStep }), "; ")
}

// enter drives the servers into a scene, and fails the test unless they give its advice.
func (d *drill) enter(s adviceScene) (api.Status, []situation.Step) {
	shown := s.reason != "" && s.refused == ""
	if s.enter(d); shown {
		d.reach(s.reason)
	}
	doc := d.document()
	if strings.HasPrefix(s.advice, "commit") && doc.Members[0].Observation != nil {
		if early := adviceOf(doc.Situation.Next); strings.Contains(early, "commit") {
			d.Fatalf("the advice during the observation is %q", early)
		}
		time.Sleep(11 * time.Minute)
		doc = d.document()
	}
	steps := doc.Situation.Next
	if s.refused != "" {
		verb, _, _ := strings.Cut(s.refused, " ")
		excluded := strings.Split(s.refused, " --forget ")[1:]
		steps = []situation.Step{situation.AfterRefusal(doc, verb, d.refusal(s.refused, s.reason), excluded...)}
	}
	if got := adviceOf(steps); got != s.advice || shown && !showsReason(doc, s.reason) {
		d.Fatalf("the advice is %q, want %q for %s\n%s", got, s.advice, s.reason, d.try("status").text())
	}
	d.exits(s.code, "status --exit-code")
	if s.on == standalone {
		d.speaksOfOneServer(doc.Situation)
	}
	return doc, steps
}

// speaksOfOneServer fails the test if the situation of a standalone server speaks of members.
func (d *drill) speaksOfOneServer(now *situation.Situation) {
	texts := []string{now.Serving.String()}
	for _, finding := range now.Findings {
		texts = append(texts, finding.Headline, finding.Detail, finding.Then)
	}
	for _, step := range now.Next {
		texts = append(texts, step.Text)
	}

	for _, text := range texts {
		if strings.Contains(text, "member") {
			d.Errorf("the situation of a standalone server says %q", text)
		}
	}
}

// observe runs the further assertions of a scene, and checks that a wait ends without a command.
func (d *drill) observe(s adviceScene, manual bool) {
	before, _ := d.enter(s)
	if s.verify != nil {
		s.verify(d)
	}
	wait := situation.ReasonOf(s.reason).Wait
	switch {
	case wait == situation.Routine, wait == situation.Bounded:
	case wait == 0, !manual, wait == situation.Manual && before.Waiting == nil, situation.Halted(&before):
		return
	default:
		d.fix()
	}
	d.until("the end of the wait", func(now api.Status) bool { return !showsReason(now, s.reason) })
}

// follow runs one advised command, and checks its effect.
func (d *drill) follow(s adviceScene, command string, manual bool) {
	before, steps := d.enter(s)
	named := func(st situation.Step) bool { return strings.Join(st.Command, " ") == command }
	step := steps[slices.IndexFunc(steps, named)]
	verb, flags := step.Command[0], step.Command[1:]
	if manual && !replacesManualStep(before, step) {
		d.fix()
	}
	switch verb {
	case situation.File:
		d.exits(CodeOK, "", append([]string{d.release(d.next)}, flags...)...)
		d.finishesOn(d.next)
	case "latest":
		d.exits(CodeOK, command)
		d.finishesOn(before.Feed.Latest)
	case "start", "retry", "resume", "restart":
		d.exits(CodeOK, command)
		if before.RollingRestart.InProgress() {
			d.until("the end of the restart", func(now api.Status) bool {
				return situation.RestartSucceeded(now.RollingRestart)
			})
		} else {
			d.finishesOn(before.Run.To)
		}
	case "rollback":
		d.exits(CodeOK, command)
		target := situation.Target(&before)
		if i := slices.Index(flags, "--to"); i >= 0 {
			target = flags[i+1]
		}
		d.finishesOn(target)
	case "status":
		d.exits(s.watched, command)
		if before.RollingRestart.InProgress() {
			d.until("the end of the restart", func(now api.Status) bool {
				return situation.RestartSucceeded(now.RollingRestart)
			})
		} else if s.watched == CodeOK && len(flags) > 0 {
			d.finishesOn(before.Run.To)
		}
	case "cancel", "unstage":
		d.exits(CodeOK, command)
		if before.RollingRestart.InProgress() {
			d.until("the end of the restart", func(now api.Status) bool { return !now.RollingRestart.InProgress() })
		} else if situation.Migration(&before) == "" {
			d.until("no run", situation.Idle)
		} else {
			d.until("a member serves", func(now api.Status) bool { return situation.CountServing(&now).Count > 0 })
		}
	case "commit":
		d.exits(CodeOK, command)
		d.until("no rollback target", func(now api.Status) bool { return situation.Target(&now) == "" })
	case "put-back":
		d.putBack(step, before.Run.From)
	case "check", "available":
		d.exits(CodeOK, command)
	default:
		d.Fatalf("the effect of %s is not known", verb)
	}
	if slices.Contains(flags, "--restore-data") {
		d.until("the data is restored", func(now api.Status) bool {
			return now.Members[0].Data != nil && len(now.Members[0].Data.Aside) > 0
		})
		if verb == "rollback" {
			d.prints("history", "later writes were set aside")
		}
	}
}

// replacesManualStep reports whether a command is for an operator who cannot do the manual step: it gives up the run,
// a member that is down, or the quorum.
func replacesManualStep(s api.Status, step situation.Step) bool {
	return step.Command[0] == "cancel" || step.Command[0] == "retry" && situation.Working(&s) ||
		slices.ContainsFunc(situation.Down(&s), func(id string) bool { return slices.Contains(step.Command, id) })
}

// finishesOn fails the test unless the run finishes, and all members that are part of it serve that version.
func (d *drill) finishesOn(version string) {
	d.Helper()
	d.until("all members serve "+version, func(s api.Status) bool {
		finished := situation.Finished(&s) && s.Waiting == nil
		return finished && !slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
			skipped := slices.Contains(s.Run.Forgotten, m.ID) || s.Fleet != nil && !m.Healthy
			return !skipped && (m.Version != version || m.NotServing != "" || d.machine(m.ID).Installed() != version)
		})
	})
}

// putBack runs a put-back step. The command cannot see the servers of a drill, which are not processes. So the drill
// stops the server, and the command reports that it has not been restarted.
func (d *drill) putBack(step situation.Step, version string) {
	d.cluster.SetDowntime(10 * time.Second)
	d.process(step.Member).Dies()
	d.exits(CodeNeedsHands, strings.Join(step.Command, " "), "--program", d.machine(step.Member).Path)
	if got := d.machine(step.Member).Installed(); got != version {
		d.Fatalf("%s has %s, want %s", step.Member, got, version)
	}
	d.until("all members serve "+version, func(s api.Status) bool {
		return situation.Ended(&s) && s.Versions[version] == len(s.Members) && situation.CountServing(&s).Why == ""
	})
}
