package decide

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// TestScripts runs the scenarios in testdata against the real Next. Text after # is a comment. A line such as
//
//	m1: m2 granted
//
// calls Next for the member m1, expects that step, and performs it. A write is described by what it changes, and "idle"
// means that there is nothing to do. A member updates its report first if necessary, which scripts do not show.
//
// The other lines are events and assertions:
//
//	cluster ID...       create voters that run 1.0.0; the first is the leader
//	fleet ID...         the same for a fleet, in which one member must keep serving
//	upgrade [WAVES]     start an upgrade to 2.0.0
//	stage, unstage      replace a run that has ended with a staged one for 3.0.0, or remove the run
//	restart             start a rolling restart
//	pause, resume       pause or resume the run; resume also overrules alarms
//	commit              commit the run
//	cancel, rollback    cancel the run; rollback also undoes it
//	join ID             add a member that runs 1.0.0
//	down ID, up ID      make a member unreachable, or reachable again
//	elect ID            move leadership
//	unready ID          make a member's current process fail its health checks
//	revert ID           roll a member back locally, as its guard does after a failed trial
//	crash ID            restart a member after a crash that raises the alarm
//	recover ID          let that member report that it has stopped crashing
//	alarms [VERSION]... expect alarms for these versions
//	sleep DURATION      let time pass
//	until ID: STEP      let all members work, and time pass, up to and including that step
//	versions VERSION... expect the members to run these versions
//
// executeAfterRun has more.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no scripts: %v", err)
	}

	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		t.Run(name, func(t *testing.T) { runScript(t, file) })
	}
}

// runScript executes the lines of a script in a new cluster.
func runScript(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	c := newScriptCluster(t)
	for i, line := range strings.Split(string(text), "\n") {
		code, _, _ := strings.Cut(line, "#")
		words := strings.Fields(code)
		if len(words) == 0 {
			continue
		}

		c.position = fmt.Sprintf("%s:%d", file, i+1)
		c.execute(words[0], strings.Join(words[1:], " "))
	}
}

// execute runs one line of a script.
func (c *scriptCluster) execute(command, arg string) {
	if id, ok := strings.CutSuffix(command, ":"); ok {
		c.expect(c.step(id), arg)
		return
	}

	run := &c.shared.Run
	switch command {
	case "cluster", "fleet":
		c.shared.Fleet = command == "fleet"
		for id := range strings.FieldsSeq(arg) {
			c.join(id)
		}
		c.elect(string(c.shared.Members[0].ID))

	// Requests of an operator.
	case "upgrade":
		*run = runstate.Run{
			ID: "upgrade", Kind: tracking.KindUpgrade, Status: tracking.Working, Started: c.shared.Now, From: scriptOld,
			Archive: runstate.Archive{Version: scriptNew, Sums: "sums"}, Rules: scriptRules, Ran: []string{scriptOld},
		}
		run.Rules.Rollout.Waves = arg
	case "stage", "unstage":
		next := runstate.Run{ID: command, Status: tracking.None, Ran: run.Ran}
		if command == "stage" {
			next.Kind = tracking.KindUpgrade
			next.Status = tracking.Staged
			next.Archive.Version = "3.0.0"
		}
		c.shared.CarryAlarm(&next)
		*run = next
	case "restart":
		next, err := c.view(c.shared.Leader()).BeginRestart(tracking.Restart{ID: "restart", Rules: scriptRules})
		c.must(err)
		*run = *next
	case "pause":
		run.Wish = tracking.Pause
	case "resume":
		run.Wish = tracking.Go
		run.PausedBy = ""
		if run.Status != tracking.Working {
			*run = *c.shared.OverruleAlarms("")
		}
	case "commit":
		run.Committed = c.shared.Now
	case "cancel":
		run.Wish = tracking.Cancel
	case "rollback":
		leader := c.view(c.shared.Leader())
		next, err := leader.QueueRollback(runstate.Back{Run: "rollback", Rules: scriptRules})
		c.must(err)
		*run = next

	// Events of a member.
	case "join":
		c.join(arg)
	case "down", "up":
		c.member(arg).Healthy = command == "up"
	case "elect":
		c.elect(arg)
	case "unready":
		c.process(arg).trouble = "is not ready"
	case "revert":
		c.start(arg, c.process(arg).Previous).RollbackReason = "failed its trial"
	case "crash", "recover":
		a := &tracking.Analysis{
			Run:     "upgrade",
			Member:  arg,
			Version: scriptNew,
			At:      c.shared.Now,
			Verdict: tracking.VerdictNotJudged,
		}
		if command == "crash" {
			a.Verdict = tracking.VerdictDegraded
			a.Crashes = 1
			c.start(arg, scriptNew)
		}
		c.process(arg).Analysis = a

	// The passing of time.
	case "sleep":
		d, err := time.ParseDuration(arg)
		c.must(err)
		c.sleep(d)
	case "until":
		c.runUntil(arg)

	// Assertions.
	case "alarms":
		var versions []string
		for _, alarm := range c.shared.Alarms(nil) {
			versions = append(versions, alarm.Version)
		}
		c.expect(strings.Join(versions, " "), arg)
	case "versions":
		var versions []string
		for _, id := range memberIDs(c.shared.Members) {
			versions = append(versions, c.process(id).Version)
		}
		c.expect(strings.Join(versions, " "), arg)

	default:
		c.executeAfterRun(command, arg)
	}
}

// runUntil lets the reachable members take steps in rotation until one takes the step want. A second passes whenever
// all are idle.
func (c *scriptCluster) runUntil(want string) {
	var steps []string
	for range 500 {
		allIdle := true
		for _, id := range MemberIDsWhere(c.shared.Members, c.shared.Healthy) {
			step := c.step(id)
			line := id + ": " + step
			if line == want {
				return
			}
			if step != "idle" {
				allIdle = false
				steps = append(steps, line)
			}
		}

		if allIdle {
			c.sleep(time.Second)
		}
	}

	last := steps[max(0, len(steps)-20):]
	c.fatalf("%q did not happen; the last steps were:\n%s", want, strings.Join(last, "\n"))
}

func (c *scriptCluster) expect(got, want string) {
	if got != want {
		c.fatalf("got %q, want %q", got, want)
	}
}

func (c *scriptCluster) must(err error) {
	if err != nil {
		c.fatalf("%v", err)
	}
}

func (c *scriptCluster) fatalf(format string, args ...any) {
	c.t.Fatalf("%s: %s", c.position, fmt.Sprintf(format, args...))
}

// describeWrite returns the differences between two values of the run, in the words of the scripts.
func describeWrite(old, next runstate.Run) string {
	if old.Restart.InProgress() {
		return describeRestartWrite(old.Restart, next.Restart)
	}

	switch {
	case next.ID != old.ID:
		return "start " + next.Kind + " to " + next.Archive.Version
	case next.Status != old.Status && next.Status == tracking.None:
		return "run removed"
	case next.Status != old.Status:
		return withReason("run "+string(next.Status), next.Reason)
	case len(storedAlarms(&next)) > len(storedAlarms(&old)):
		return "raise the alarm"
	case len(storedAlarms(&next)) < len(storedAlarms(&old)):
		return "end the alarm"
	case next.LastGood == "" && old.LastGood != "":
		return "drop the last good release"
	case next.Analysis.Alarm != old.Analysis.Alarm:
		return "raise another alarm"
	case next.PausedBy != old.PausedBy:
		return "pause for the alarm"
	case next.Takeover != old.Takeover:
		return "take over"
	case !slices.Equal(next.Fleet.CatchingUp, old.Fleet.CatchingUp):
		return fmt.Sprint("slots ", next.Fleet.CatchingUp)
	}

	if changes := describeTurns(&old, &next); changes != "" {
		return changes
	}
	return describeWait(next.WaitsFor())
}

// describeTurns returns how the turns of a run have changed, or "" if they have not.
func describeTurns(old, next *runstate.Run) string {
	var changes []string
	for _, turn := range old.Turns {
		if next.Turn(turn.Member) == nil {
			changes = append(changes, describeTurn(&turn, nil))
		}
	}
	for _, turn := range next.Turns {
		if change := describeTurn(old.Turn(turn.Member), &turn); change != "" {
			changes = append(changes, change)
		}
	}
	return strings.Join(changes, ", ")
}

// describeRestartWrite is like describeWrite, for a rolling restart.
func describeRestartWrite(old, next *tracking.Restart) string {
	if next.Status != old.Status {
		return withReason("restart "+string(next.Status), next.Reason)
	}
	if change := describeTurn(old.Turn, next.Turn); change != "" {
		return change
	}
	return describeWait(next.Waiting)
}

// describeTurn returns how a turn has changed, or "" if it has not. A nil turn is not in the run.
func describeTurn(old, next *tracking.Turn) string {
	switch {
	case old == nil && next == nil:
		return ""
	case next == nil && old.State == tracking.Accepted:
		return old.Member + " done"
	case next == nil:
		return old.Member + " pending"
	case old == nil || next.State != old.State:
		return withReason(next.Member+" "+string(next.State), next.Reason)
	case next.To != old.To:
		return "choose successor " + next.To
	case next.LeaderTrial != old.LeaderTrial:
		return "end the leader's trial"
	case next.Budget != old.Budget:
		return fmt.Sprintf("%s has %v left", next.Member, next.Budget)
	}
	return ""
}

func describeWait(w *tracking.Waiting) string {
	if w == nil {
		return "write"
	}
	return withReason(w.Member+" waits", w.Reason)
}

func withReason(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + " (" + reason + ")"
}
