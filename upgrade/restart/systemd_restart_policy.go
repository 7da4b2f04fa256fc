package restart

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// checkPolicy implements Method.Policy: it detects the supervisor, and returns nil if that always restarts the server.
func checkPolicy(ctx context.Context) error {
	e := gatherEvidence()
	if e.unit == "" || !e.invocation {
		return e.judge()
	}
	props, err := unitProperties(ctx, e)
	if err != nil {
		return fmt.Errorf("%s was started by systemd as %s, whose Restart= cannot be read: %w", e.self, e.unit, err)
	}
	if !isMain(props) {
		return unsupervised{fmt.Sprintf("%s is not the main process of %s", e.self, e.unit)}
	}
	readBackoff(e, props, supervisor.BackoffIn(ctx))

	if err := judgePolicy(e, props); err != nil {
		return err
	}
	return judgeStartLimit(e, props, supervisor.Starts(ctx, startsForRollback))
}

// readBackoff stores the unit's pauses before a restart in backoff. RestartSteps needs systemd 254 or later.
func readBackoff(e evidence, props map[string]string, backoff *supervisor.Backoff) {
	const longest = 24 * time.Hour // keeps a sum of pauses from overflowing

	backoff.Unit = e.unit
	backoff.User = e.user
	backoff.First = min(parseTimeSpan(props["RestartUSec"]), longest)
	backoff.Steps, _ = strconv.Atoi(props["RestartSteps"])
	backoff.Restarts, _ = strconv.Atoi(props["NRestarts"])
	if limit := props["RestartMaxDelayUSec"]; limit != "infinity" {
		backoff.Max = min(parseTimeSpan(limit), longest)
	}
}

// judgeStartLimit returns a *PolicyError if the unit's start rate limit may permit fewer than starts restarts. The
// start of the running binary counts too, if it was recent. The error is marked Doubtful, since a binary that crashes
// late spreads its starts over more than the interval.
func judgeStartLimit(e evidence, props map[string]string, starts int) error {
	burst, _ := strconv.Atoi(props["StartLimitBurst"])
	interval := props["StartLimitIntervalUSec"]
	pause := props["RestartUSec"]
	if burst <= 0 || burst > starts || parseTimeSpan(pause) >= parseTimeSpan(interval)/time.Duration(burst) {
		return nil
	}
	edit := []string{"sudo", "systemctl", "edit", e.unit}
	if e.user {
		edit = []string{"systemctl", "--user", "edit", e.unit}
	}
	return &supervisor.PolicyError{Doubtful: true, Command: shellquote.Join(edit...),
		Seen: fmt.Sprintf("%s has StartLimitBurst=%d in %s, and RestartSec=%s", e.unit, burst, interval, pause),
		Todo: fmt.Sprintf("Set StartLimitBurst=%d in the section [Unit]: "+
			"systemd may give up before a binary that crashes is rolled back.", max(10, starts+1))}
}

// parseTimeSpan parses a duration as systemctl prints it, such as "1min 30s". A day or more counts as infinite.
func parseTimeSpan(text string) time.Duration {
	d, err := time.ParseDuration(strings.NewReplacer("min", "m", " ", "").Replace(cmp.Or(text, "0")))
	if err != nil {
		return math.MaxInt64
	}
	return d
}

// judgePolicy returns a *PolicyError unless systemd restarts the unit after both a crash and a clean exit.
func judgePolicy(e evidence, props map[string]string) error {
	const failure, panics = 1, 2 // 2 is the exit status after a Go panic, and often after bad flags
	afterCrash := restartsOn(props, failure) && restartsOn(props, panics)
	if afterCrash && restartsOn(props, 0) {
		return nil
	}
	return &supervisor.PolicyError{Unit: e.unit, User: e.user, Restart: props["Restart"], CleanOnly: afterCrash}
}

// isMain reports whether the unit's main process is this process or its parent, such as a wrapper script.
func isMain(props map[string]string) bool {
	main := props["MainPID"]
	return main == strconv.Itoa(os.Getpid()) || main == strconv.Itoa(os.Getppid())
}

// unitProperties returns the properties of e.unit that concern restarts.
func unitProperties(ctx context.Context, e evidence) (map[string]string, error) {
	const names = "MainPID,Restart,RestartForceExitStatus,RestartPreventExitStatus,SuccessExitStatus," +
		"RestartUSec,RestartSteps,RestartMaxDelayUSec,NRestarts,StartLimitBurst,StartLimitIntervalUSec,ExitType"
	return supervisor.Unit{Name: e.unit, User: e.user}.Properties(ctx, names)
}

// listsExitCode reports whether the unit property name, a list of exit statuses, contains code.
func listsExitCode(props map[string]string, name string, code int) bool {
	return slices.Contains(strings.FieldsFunc(props[name], func(r rune) bool {
		return strings.ContainsRune(" ,[]", r)
	}), strconv.Itoa(code))
}

// restartsOn reports whether systemd restarts the unit when its main process exits with code. See the table for
// Restart= in systemd.service(5).
func restartsOn(props map[string]string, code int) bool {
	if listsExitCode(props, "RestartPreventExitStatus", code) {
		return false
	}
	if listsExitCode(props, "RestartForceExitStatus", code) {
		return true
	}
	clean := code == 0 || listsExitCode(props, "SuccessExitStatus", code)
	switch props["Restart"] {
	case "always":
		return true
	case "on-success":
		return clean
	case "on-failure":
		return !clean
	}
	return false
}

// judgeUnit returns an error unless systemd restarts the unit when process pid exits
// with code.
func judgeUnit(unit string, pid int, props map[string]string, code int) error {
	if main := props["MainPID"]; main != strconv.Itoa(pid) {
		return fmt.Errorf("process %d is not the main process of %s (that is %s): its exit restarts nothing", pid, unit, main)
	}
	if restartsOn(props, code) {
		return nil
	}
	if listsExitCode(props, "RestartPreventExitStatus", code) {
		return fmt.Errorf("%s has exit status %d in RestartPreventExitStatus=: use another", unit, code)
	}
	return fmt.Errorf("%s has Restart=%s, which does not restart on exit status %d: set Restart=always in the unit, or another exit status here", unit, props["Restart"], code)
}
