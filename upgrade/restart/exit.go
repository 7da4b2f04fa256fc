package restart

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// ExitConfig configures [Exit], which restarts the server by exiting and relying on a supervisor.
type ExitConfig struct {
	// Code is the exit status, 0 to 125. The supervisor must start the server again after
	// it: with Restart=on-failure it must not be 0, for example.
	Code int

	// Trust skips the detection of a supervisor. Set it if you know that the server is restarted after it exits.
	Trust bool

	// Sockets, if set, stay open during an automatic rollback, which then executes the previous binary in place
	// ([Method.Become]), so that the supervisor sees no exit. An ordinary Restart does not pass them on. They also
	// provide the request counts of [Method.Traffic].
	Sockets *Sockets
}

// Exit returns a [Method] that exits the process, so that a supervisor starts it again. Restart does not return. Stop
// the application first: deferred functions do not run.
//
// Check passes only if it detects a supervisor that will restart the server; otherwise its error describes what it
// found. It asks systemd for the unit's Restart= and related settings, and reads the configuration of supervisord.
// runit, s6, daemontools and OpenRC's supervise-daemon restart a server after any exit, and are recognized by their
// process. The policy of others (containers, launchd, FreeBSD's daemon) cannot be read: set [ExitConfig.Trust].
//
// Sockets stay open only if the supervisor holds them (socket activation). Otherwise clients are refused until the new
// binary listens, and connections in the accept queue are lost. Last always returns the zero [Report].
func Exit(c ExitConfig) Method {
	method := Method{
		Name:    "exit",
		Check:   c.check,
		Restart: c.exit,
		Policy:  c.policy,
		Last:    func() Report { return Report{} },
	}

	if s := c.Sockets; s != nil {
		method.Become = s.restartExec
		method.KeepSockets = s.keepSockets
		method.Traffic = s.meter
		method.Control = control{s, beforeRestart}
		method.Warnings = func(ctx context.Context) []error { return s.drainWarnings(ctx, s.stops.attached()) }
	}
	return method
}

// check implements Method.Check for Exit.
func (c ExitConfig) check(ctx context.Context, path string) error {
	if c.Code < 0 || c.Code > 125 {
		return fmt.Errorf("restart: exit: %d is not an exit status from 0 to 125: %w", c.Code, os.ErrInvalid)
	}
	if err := checkExecutable(path); err != nil {
		return fmt.Errorf("restart: exit: %w", err)
	}

	if c.Trust {
		return nil
	}
	if err := checkRestartsOnExit(ctx, c.Code); err != nil {
		return fmt.Errorf("restart: exit: %w", err)
	}
	return nil
}

// exit implements Method.Restart for Exit. It returns only if ctx has ended.
func (c ExitConfig) exit(ctx context.Context, _ string) error {
	if ctx.Err() != nil {
		return fmt.Errorf("restart: exit: %w", context.Cause(ctx))
	}
	os.Exit(c.Code)
	return nil
}

// policy implements Method.Policy for Exit.
func (c ExitConfig) policy(ctx context.Context) error {
	if c.Trust {
		return nil
	}
	if checkRestartsOnExit(ctx, c.Code) != nil { // Check reports the reason
		return errors.New("restart: exit: the check of this method fails")
	}
	supervisor.BackoffIn(ctx).ByExit = true
	return checkPolicy(ctx)
}

// checkRestartsOnExit returns an error unless it detects a supervisor that restarts this process after exit status
// code.
func checkRestartsOnExit(ctx context.Context, code int) error {
	found := gatherEvidence()

	switch {
	case found.startedBySystemd():
		props, err := unitProperties(ctx, found)
		if err != nil {
			return fmt.Errorf("%s was started by systemd as %s, but its Restart= cannot be read: %w; "+
				"set Trust if it restarts on exit status %d", found.self, found.unit, err, code)
		}
		return judgeUnit(found.unit, os.Getpid(), props, code)

	case supervisor.Always(found.parent), found.parent == supervisor.OpenRC:
		return nil // these restart a server after any exit

	case found.parent == supervisor.Supervisord:
		program, err := supervisordProgram(found.parentPID)
		if err != nil {
			return err
		}
		if program.restartsOn(code) {
			return nil
		}
		return fmt.Errorf("supervisord does not start a program again that exits with status %d: "+
			"set autorestart=true in the section [%s] of %s, then: supervisorctl update",
			code, program.section, program.file)
	}

	return fmt.Errorf("no supervisor that restarts %s was detected (%s): "+
		"run it under a supervisor, or set Trust if it has one: %w", found.self, found, os.ErrNotExist)
}
