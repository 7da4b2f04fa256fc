package simtest

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// fixedRelease is the version that a follower installs for a step with the verb FILE.
const fixedRelease = "1.9.0"

// A follower is an operator who knows nothing but the next steps in the status. It takes a simulation over at some
// moment, after which faults begin only between its commands, and checks this invariant:
//
//	A1 a suggested command is not refused, once the manual steps before it are done
type follower struct {
	rng *rand.Rand

	// onAnyMember calls request on a running member. It returns errGone if there is none, or if that one dies.
	onAnyMember func(request func(context.Context, *upgrade.Orchestrator) error) error

	disturb func() // injects a fault, or has another operator give a command
	repair  func() // does any manual step, by ending all faults
	archive []byte // of fixedRelease
	note    func(event, detail string)
}

// follow runs a few suggested commands, with pauses in between. It returns the violation of A1, if there is one.
func (f *follower) follow() error {
	const rounds = 16
	for round := range rounds {
		status, step, found := f.nextCommand()

		// The simulations know nothing about the fixed release, so it ends them. Most go on without it.
		installs := found && step.Command[0] == situation.File
		if installs && (round == rounds-1 || f.rng.IntN(5) == 0) {
			return f.try(&status, step)
		}
		if found && !installs {
			if err := f.try(&status, step); err != nil {
				return err
			}
		}

		for range f.rng.IntN(3) {
			f.pause()
			f.disturb()
		}
		time.Sleep(noticeTime)
		f.pause()
	}
	return nil
}

// noticeTime is how long the members get to notice a fault.
const noticeTime = 2 * time.Second

// pause lets a random time pass.
func (f *follower) pause() {
	longest := []time.Duration{time.Second, 10 * time.Second, 30 * time.Second, 3 * time.Minute}[f.rng.IntN(4)]
	time.Sleep(time.Duration(f.rng.Int64N(int64(longest))))
}

// advice returns the status of some member with its next steps. There are none if that member gives no current status.
func (f *follower) advice() (status api.Status, steps []api.Step) {
	err := f.onAnyMember(func(ctx context.Context, o *upgrade.Orchestrator) (err error) {
		status, err = o.Status(ctx)
		return err
	})
	if err != nil {
		return api.Status{}, nil
	}
	return status, situation.Of(&status, status.ObservedAt).Next
}

// nextCommand returns a step whose command changes something: mostly the first, and sometimes an alternative. If a
// manual step comes first, it does that, and reads the status again.
func (f *follower) nextCommand() (api.Status, api.Step, bool) {
	status, steps := f.advice()
	if len(steps) > 0 && isManual(steps[0]) {
		f.note("a manual step", steps[0].Text)
		f.repair()
		status, steps = f.advice()
	}

	// put-back needs real processes, and has scenes in package upgradecmd.
	steps = slices.DeleteFunc(steps, func(step api.Step) bool {
		return isManual(step) || slices.Contains([]string{"status", "check", "put-back"}, step.Command[0])
	})
	if len(steps) == 0 {
		return status, api.Step{}, false
	}
	if f.rng.IntN(3) == 0 {
		return status, steps[f.rng.IntN(len(steps))], true
	}
	return status, steps[0], true
}

func isManual(step api.Step) bool { return len(step.Command) == 0 }

// try runs the command of step, which status has suggested. A refusal counts only if the state has not moved on
// meanwhile: the status still suggests that command, and it is refused again.
func (f *follower) try(status *api.Status, step api.Step) error {
	line := strings.Join(step.Command, " ")
	sameCommand := func(other api.Step) bool { return slices.Equal(other.Command, step.Command) }

	var refusal *api.Refusal
	for range 2 {
		err := f.onAnyMember(func(ctx context.Context, o *upgrade.Orchestrator) error { return f.run(ctx, o, step.Command) })
		f.note("followed: "+step.Command[0], fmt.Sprintf("%s: %v", line, err))
		if errors.Is(err, errUnknownCommand) {
			return err
		}
		if !errors.As(err, &refusal) || commandWaits(refusal) {
			return nil
		}

		again, steps := f.advice()
		if step.Command[0] == situation.File && situation.Staged(&again) {
			// Only the start was refused. The upload has changed the state, but not the members.
			if situation.CountServing(&again) != situation.CountServing(status) {
				return nil
			}
			break
		}
		if !slices.ContainsFunc(steps, sameCommand) || again.Revision != status.Revision {
			f.note("the state has moved on", line)
			return nil
		}
	}

	now := situation.Of(status, status.ObservedAt)
	return fmt.Errorf("A1: %q is refused (%s): %w\nfindings: %+v\nsteps: %+v",
		line, refusal.Reason, refusal, now.Findings, now.Next)
}

// commandWaits reports whether a command repeats its request after refusal, instead of showing it.
func commandWaits(refusal *api.Refusal) bool {
	return refusal.Kind == api.Unavailable || refusal.Reason == reasons.Drained || refusal.Reason == reasons.StillStaging
}

var errUnknownCommand = errors.New("the follower does not know this command")

// run makes the requests of a command line.
func (f *follower) run(ctx context.Context, o *upgrade.Orchestrator, command []string) error {
	const by = "fay"
	flags := flag.NewFlagSet(command[0], flag.ContinueOnError)
	skip := repeatable(flags, "skip-check")
	forget := repeatable(flags, "forget")
	outage := flags.Bool("allow-outage", false, "")
	now := flags.Bool("now", false, "")
	to := flags.String("to", "", "")
	unchanged := flags.String("schema-unchanged", "", "")
	if err := flags.Parse(command[1:]); err != nil {
		return fmt.Errorf("%w: %w", errUnknownCommand, err)
	}
	start := api.StartOptions{By: by, Skip: *skip, Forget: *forget, AllowOutage: *outage}

	var err error
	switch command[0] {
	case situation.File:
		err = f.install(ctx, o, start)
	case "start":
		// This step depends on the checks, which come before it.
		report, checkErr := o.Check(ctx, api.CheckOptions{Skip: *skip, Forget: *forget, AllowOutage: *outage})
		if checkErr != nil || !report.Ready {
			return checkErr
		}
		_, err = o.Start(ctx, start)
	case "retry":
		_, err = o.Retry(ctx, api.RetryOptions{By: by, Skip: *skip, Forget: *forget, AllowOutage: *outage})
	case "rollback":
		options := api.RollbackOptions{By: by, Skip: *skip, Forget: *forget, AllowOutage: *outage, To: *to, Now: *now}
		_, err = o.Rollback(ctx, options)
	case "restart":
		_, err = o.Restart(ctx, api.RestartOptions{By: by, Members: flags.Args(), Skip: *skip, AllowOutage: *outage})
	case "resume":
		err = o.Resume(ctx, api.PauseOptions{By: by})
	case "commit":
		err = o.Commit(ctx, api.CommitOptions{By: by})
	case "cancel", "unstage":
		err = o.Unstage(ctx, api.UnstageOptions{By: by, SchemaUnchanged: *unchanged})
	default:
		err = fmt.Errorf("%w: %s", errUnknownCommand, command[0])
	}
	return err
}

// install stages the fixed release, and starts its upgrade.
func (f *follower) install(ctx context.Context, o *upgrade.Orchestrator, start api.StartOptions) error {
	// The command and the page both replace a staged archive.
	if status, err := o.Status(ctx); err == nil && situation.Staged(&status) {
		if err := o.Unstage(ctx, api.UnstageOptions{By: start.By}); err != nil {
			return err
		}
	}

	stage := api.StageOptions{By: start.By, Size: -1, Skip: start.Skip, Forget: start.Forget}
	if _, err := o.Stage(ctx, bytes.NewReader(f.archive), stage); err != nil {
		return err
	}

	_, err := o.Start(ctx, start)
	return err
}

// repeatable defines a flag that collects all its values.
func repeatable(flags *flag.FlagSet, name string) *[]string {
	var values []string
	flags.Func(name, "", func(value string) error {
		values = append(values, value)
		return nil
	})
	return &values
}
