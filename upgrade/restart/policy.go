package restart

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// A PolicyError says that the service manager does not always start the server again
// after it has ended. Then a new program that is no good may stay down, and the previous
// one is put back only at a later start.
type PolicyError struct {
	Unit    string // the service
	User    bool   // of the user's own manager
	Restart string // its Restart=

	// CleanOnly says that the server is not started again after status 0, but is after a
	// crash. If it is false, the server is not started after a crash either.
	CleanOnly bool

	// Of anything but systemd's Restart=: what the service manager does, what the operator is to
	// do, in a sentence, and the command for that if there is one. Unit, User and Restart are zero.
	Seen, Todo, Command string

	// Doubtful: it starts the server again for now, or may do so unseen.
	Doubtful bool
}

func (e *PolicyError) Error() string {
	if e.Seen != "" {
		return e.Seen + ": " + strings.ToLower(e.Todo[:1]) + strings.TrimSuffix(e.Todo[1:], ".")
	}
	when := "dies"
	if e.CleanOnly {
		when = "exits with status 0"
	}
	return fmt.Sprintf("%s has Restart=%s, and is not started again when the server %s: set Restart=always in the unit", e.Unit, e.Restart, when)
}

// checkPolicy is the Method.Policy of a server that may be started again.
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
	if err := judgePolicy(e, props); err != nil {
		return err
	}
	return judgeStartLimit(e, props, supervisor.Starts(ctx, startsForRollback))
}

// judgeStartLimit returns a *PolicyError if systemd may give the unit up within so many starts.
// The start of the running program counts too, if it was recent. It is only doubtful, since
// a program that crashes late spreads its starts over more than the interval.
func judgeStartLimit(e evidence, props map[string]string, starts int) error {
	burst, _ := strconv.Atoi(props["StartLimitBurst"])
	interval, pause := props["StartLimitIntervalUSec"], props["RestartUSec"]
	if burst <= 0 || burst > starts || parseTimeSpan(pause) >= parseTimeSpan(interval)/time.Duration(burst) {
		return nil
	}
	edit := []string{"sudo", "systemctl", "edit", e.unit}
	if e.user {
		edit = []string{"systemctl", "--user", "edit", e.unit}
	}
	return &PolicyError{Doubtful: true, Command: shellquote.Join(edit...),
		Seen: fmt.Sprintf("%s has StartLimitBurst=%d in %s, and RestartSec=%s", e.unit, burst, interval, pause),
		Todo: fmt.Sprintf("Set StartLimitBurst=%d in the section [Unit]: "+
			"systemd may give up before a binary that crashes is rolled back.", max(10, starts+1))}
}

// parseTimeSpan reads a time as systemctl shows it: "1min 30s". A day or more counts as for ever.
func parseTimeSpan(text string) time.Duration {
	d, err := time.ParseDuration(strings.NewReplacer("min", "m", " ", "").Replace(cmp.Or(text, "0")))
	if err != nil {
		return math.MaxInt64
	}
	return d
}

// judgePolicy returns a *PolicyError unless systemd starts the unit again whatever a
// new program ends with.
func judgePolicy(e evidence, props map[string]string) error {
	const failure, panics = 1, 2 // 2 is the status of the Go runtime, and of many for bad flags
	afterCrash := restartsOn(props, failure) && restartsOn(props, panics)
	if afterCrash && restartsOn(props, 0) {
		return nil
	}
	return &PolicyError{Unit: e.unit, User: e.user, Restart: props["Restart"], CleanOnly: afterCrash}
}

// isMain reports whether the unit ends with this process: it is the main one, or that
// is a script which waits for it.
func isMain(props map[string]string) bool {
	main := props["MainPID"]
	return main == strconv.Itoa(os.Getpid()) || main == strconv.Itoa(os.Getppid())
}

// unitProperties asks systemd about the unit.
func unitProperties(ctx context.Context, e evidence) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	args := []string{"show", "--property=MainPID,Restart,RestartForceExitStatus,RestartPreventExitStatus,SuccessExitStatus," +
		"RestartUSec,StartLimitBurst,StartLimitIntervalUSec,ExitType", "--", e.unit}
	if e.user {
		args = append([]string{"--user"}, args...)
	}
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		if s := strings.TrimSpace(stderr.String()); s != "" {
			err = fmt.Errorf("%w: %s", err, s)
		}
		return nil, err
	}
	props := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			props[k] = v
		}
	}
	return props, nil
}

// listsExitCode reports whether a property that lists exit statuses has code.
func listsExitCode(props map[string]string, name string, code int) bool {
	return slices.Contains(strings.FieldsFunc(props[name], func(r rune) bool {
		return strings.ContainsRune(" ,[]", r)
	}), strconv.Itoa(code))
}

// restartsOn tells whether systemd starts the unit again when its main process exits
// with code: the table of systemd.service(5), Restart=.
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
