package upgradecmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) pause() *cobra.Command {
	cmd := leaf("pause", "Pause the upgrade in progress",
		`Members that have started upgrading finish, and no others start until "resume".
The command returns once the pause is recorded. Pausing again has no effect.`)
	cmd.RunE = t.verb(jsonLines, runPause)
	return cmd
}

func (t *tree) resume() *cobra.Command {
	cmd := leaf("resume", "Resume a paused upgrade",
		`Resume a paused upgrade, or a fleet that halted because its database lost
commits. If an upgrade or restart waits for a busy member or a long request,
stop waiting for those. A member that only fails its requests after a restart
or drain is accepted. The alarm of a release is overruled, also after the
upgrade. That accepts only the findings that "status" shows; another one raises
a new alarm. Otherwise the command has no effect.`)
	cmd.RunE = t.verb(jsonLines, runResume)
	return cmd
}

func runPause(ctx context.Context, s *session, args []string) error {
	c, err := s.connectNoArgs(ctx, args, "pause takes no arguments")
	if err != nil {
		return err
	}

	s.onInterrupt("Whether it was paused is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("pausing")
	if err := c.Pause(ctx); err != nil {
		return err
	}

	text := "no further member will start"
	fields := map[string]any{}
	if now, err := c.Status(ctx); err == nil && now.Run != nil { // the pause holds even if this fails
		fields["run"] = now.Run.ID
		if busy := situation.InFlightIDs(&now); len(busy) > 0 {
			fields["in_flight"] = busy
			text = pausedText(&now, busy)
		}
	}

	s.done("paused", text, fields)
	s.printText(func(v term.View) []string { return []string{"Continue:  " + v.Hint("resume")} })
	return nil
}

// runResume implements the resume command. The same request continues a paused upgrade, overrules a canary alarm, or
// lifts a fleet's halt of all upgrades, so the status is read afterwards to report which of these happened.
func runResume(ctx context.Context, s *session, args []string) error {
	c, err := s.connectNoArgs(ctx, args, "resume takes no arguments")
	if err != nil {
		return err
	}

	s.onInterrupt("Whether it was resumed is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("resuming")
	if err := c.Resume(ctx); err != nil {
		return err
	}

	// The request has succeeded, even if the status cannot be read.
	text := "the upgrade continues"
	fields := map[string]any{}
	overruled := "" // the evidence of an alarm that was overruled, if any
	if now, err := c.Status(ctx); err == nil {
		text = resumedText(&now)

		// During a rolling restart, the request has resumed that restart and not the run.
		if now.Run != nil && !now.RollingRestart.InProgress() {
			fields["run"] = now.Run.ID
			overruled = acceptedFinding(&now)
		}
	}

	s.done("resumed", text, fields)
	if overruled != "" {
		sentence := "Accepted: " + term.Clean(overruled) + "."
		s.printText(func(v term.View) []string { return term.Wrap("", "  ", sentence, v.Width) })
	}
	s.printWatchHint()
	return nil
}

// resumedText describes the effect of a resume request, given the status after it.
func resumedText(now *api.Status) string {
	if now.RollingRestart.InProgress() {
		return "the " + term.Clean(situation.RestartName(now.RollingRestart)) + " continues"
	}
	if now.Run != nil && lastResume(now) == "run.resumed" && !situation.Working(now) {
		return "the alarm is overruled"
	}

	runContinues := now.Run != nil && now.Status == string(tracking.Working) && now.Paused == nil
	if now.Fleet != nil && !runContinues {
		return "the fleet is no longer halted"
	}
	if now.Run == nil {
		return "the upgrade continues"
	}
	return "run " + term.ShortRun(now.Run.ID) + " continues"
}

// acceptedFinding describes the evidence of an alarm that was overruled, or returns "". It may have changed since the
// operator read the status.
func acceptedFinding(s *api.Status) string {
	a := s.Analysis
	if a == nil || a.Alarm != "" || a.Evidence.Verdict != tracking.VerdictDegraded {
		return ""
	}
	if len(a.Evidence.Findings) == 0 && a.Evidence.Crashes == 0 {
		return ""
	}
	return a.Evidence.Version + " " + a.Evidence.Text
}

// lastResume returns the type of the last resume event in the event log, or "" if the run has ended since. It shows whether
// the resume command acted on one upgrade, or on a fleet that had halted all upgrades.
func lastResume(s *api.Status) string {
	for _, line := range slices.Backward(s.Transcript.Lines) {
		switch line.Type {
		case "run.resumed", "fleet.resumed":
			return line.Type
		case "run.finished", "run.failed": // it has ended right after it was resumed
			return ""
		}
	}
	return ""
}

// pausedText explains that the members in busy will finish their upgrade despite the pause.
func pausedText(s *api.Status, busy []string) string {
	verb := " is in flight and will be completed"
	if len(busy) > 1 {
		verb = " are in flight and will be completed"
	}
	return screen.CountOf(s, screen.Cleaned(busy)) + verb + "; then nothing starts"
}
