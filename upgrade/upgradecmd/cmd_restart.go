package upgradecmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) restart() *cobra.Command {
	cmd := leaf("restart [MEMBER...]", "Restart the members one at a time, for new settings or a package",
		`Restart all members, or those named, after confirmation: one at a time, and the
leader last. Use it to load a changed configuration file or certificate. It
stops at the first member that fails, or with "cancel". Upgrades and other
restarts wait for it, and end if it fails.

With --installed, each member starts the binary that a package has put at its
path, unless it already runs it. No signature is checked, so each server must
have PRODUCT_NO_UPGRADE set.`+"\n\n"+outageHelp)
	cmd.Flags().Bool("watch", false, "wait until the restart finishes or fails")
	cmd.Flags().Bool("installed", false, "start the binary that a package has installed")
	cmd.Flags().Bool("allow-downgrade", false, "with --installed, accept an older version")
	cmd.Flags().String("stagger", "", "leave this `DURATION` between one member and the next, such as 5m")
	_ = cmd.RegisterFlagCompletionFunc("stagger", cobra.NoFileCompletions)
	cmd.ValidArgsFunction = t.completeMembers(func(m api.StatusMember) bool { return m.Healthy })
	cmd.RunE = t.verb(true, runRestart)
	return cmd
}

func runRestart(ctx context.Context, s *session, members []string) error {
	members = slices.Compact(slices.Sorted(slices.Values(members)))
	opt := api.RestartOptions{Members: members, Skip: s.runOptions.Skip, AllowOutage: s.runOptions.AllowOutage,
		Installed: flagBool(s.cmd, "installed"), AllowDowngrade: flagBool(s.cmd, "allow-downgrade")}
	if opt.AllowDowngrade && !opt.Installed {
		return usagef("--allow-downgrade needs --installed")
	}
	if s.cmd.Flags().Changed("stagger") {
		stagger, err := cli.FlagSpan(s.cmd, "stagger")
		if err != nil {
			return err
		}
		if stagger == 0 { // typically an unset variable
			return usagef("--stagger is empty; expected a duration such as 5m")
		}
		opt.Stagger = max(stagger, 0) // FlagSpan returns an explicit zero as -1
	}

	c, now, err := s.begin(ctx, nil, "")
	if err != nil {
		return err
	}
	s.warn("flags and environment stay as they were, unless a supervisor starts the process")
	then := "that member stays down"
	if now.HandOver {
		then = "its old process takes over"
	}
	if !now.Startable {
		s.warn("the application has no Startable hook, so a bad setting shows only when the first member starts; " +
			"the restart then stops, and " + then)
	}
	who := cmp.Or(term.Clean(strings.Join(members, ", ")), "all members")
	if opt.Installed {
		who += " into the installed file"
	}
	if err := s.confirm(ctx, confirmation{required: "confirmation is required to restart " + who,
		to: "To confirm without a terminal", question: "Restart " + who + "? [y/N] "}); err != nil {
		return err
	}
	if err := s.requestRestart(ctx, c, &now, opt); err != nil {
		return err
	}
	s.done("restart", "of "+who+" has begun", map[string]any{"restart": now.RollingRestart.ID})
	if flagBool(s.cmd, "watch") {
		return s.watchRestart(ctx, c, now)
	}
	s.printText(func(v term.View) []string { return []string{"Watch it:  " + v.Hint("status", "--watch")} })
	return nil
}

// watchRestart prints the progress of the rolling restart in the status from until it ends, or until no member has
// responded for too long. It returns nil only if the restart succeeded.
func (s *session) watchRestart(ctx context.Context, c client, from api.Status) error {
	s.onInterrupt("That does not affect the "+situation.RestartKind(from.RollingRestart)+".",
		"Watch it:  "+s.tree.hint(s.cmd, "status", "--watch"))
	return s.followRestart(ctx, c, &from)
}

// followRestart does the work of watchRestart, and keeps *now up to date. On success that may describe a later restart.
func (s *session) followRestart(ctx context.Context, c client, now *api.Status) error {
	kind := situation.RestartKind(now.RollingRestart)
	s.reporter.Doing("watching the " + kind)
	from := *now
	shown := ""
	lost := time.Now()
	say := func(word, text string) {
		if text != shown {
			shown = text
			s.reporter.Line(tracking.Line{At: time.Now().UTC(), Type: word, Text: text})
		}
	}
	for e, err := range c.Watch(ctx, httpapi.WatchOptions{Restart: &from}) {
		if no := asRefusal(err); no != nil && no.Reason == httpapi.ReasonRunReplaced {
			return s.replacedRestart(ctx, c, now, no)
		} else if err != nil {
			return err
		}
		if r := e.Status.RollingRestart; r != nil && r.ID == from.RollingRestart.ID {
			*now = *e.Status
		}
		switch {
		case e.Type == httpapi.EventLost:
			lost = time.Now()
			if no := noQuorum(e.Err); no != nil {
				say("waiting", no.Message+"; "+no.Remedy)
			}
		case e.Type == httpapi.EventRetry && time.Since(lost) >= situation.MinStartTime+now.StopTimeout:
			turn := cmp.Or(now.RollingRestart.Turn, &tracking.Turn{Member: now.ObservedBy})
			no := &api.Refusal{Kind: api.Unavailable, Reason: reasons.Unreachable, Err: e.Err,
				Message: turn.Member + " is down or unreachable, and no member reports the result of the restart",
				Remedy:  "check the log of " + turn.Member + "; if it has exited, fix the cause and start it"}
			if now.RollingRestart.Installed {
				no.Remedy = packageAdvice(now)
			}
			if turn.Member != now.ObservedBy {
				no.Message = now.ObservedBy + " stopped reporting the restart during the turn of " + turn.Member
				no.Remedy = "check the logs of both, and ask another member for the status"
			}
			no = cmp.Or(noQuorum(e.Err), no)
			say("waiting", no.Message+"; "+no.Remedy)
			overdue := time.Since(lost) >= cmp.Or(turn.Confirm, 2*time.Minute)
			if overdue && !s.liveness.sawExit() {
				return &advised{no, s.tree.hint(s.cmd, "status"), false}
			}
		case e.Type == httpapi.EventStatus:
			text := situation.RestartProgress(now.RollingRestart)
			if detail := situation.RestartFinding(now).Detail; detail != "" {
				text += ": " + detail
			}
			say(kind, text)
		}
	}
	s.setFinalStatus(*now)
	r := now.RollingRestart
	code := CodeFailed
	result := "Result: " + situation.RestartFinding(now).Detail
	if r.Installed && r.Status == tracking.Finished {
		result += ". Now running: " + strings.Join(slices.Sorted(maps.Keys(now.Versions)), " and ")
	}
	if r.Do != "" {
		result += ". Next: " + r.Do
	}
	s.printText(func(v term.View) []string { return term.Wrap("", "  ", term.Clean(result), v.Width) })
	if r.Status == tracking.Finished {
		return nil
	} else if situation.DownAfterRestart(now) {
		code = CodeNeedsHands
	} else if r.Reason == reasons.Cancelled {
		code = CodeCancelled
	}
	return &ExitError{code, &api.Refusal{Kind: api.Conflict, Reason: r.Reason, Message: r.Result, Remedy: r.Do}}
}

// packageAdvice returns what to do if the member that has reported s does not return from a restart into its installed
// file. On that member's machine, its upgrade directory shows whether the previous version is barred.
func packageAdvice(s *api.Status) string {
	turn := cmp.Or(s.RollingRestart.Turn, &tracking.Turn{})
	from := turn.From
	reported := turn.Digest != "" && s.RollingRestart.NoWayBack == turn.Digest
	for i := range s.Members {
		if s.Members[i].ID == s.ObservedBy {
			from = cmp.Or(from, s.Members[i].Version)
		}
	}
	barred := reported || barrier.Barrier{Dir: s.Dir}.Check(from, "") != nil
	return situation.PackageAdvice(s.ObservedBy, from, barred, false)
}
