package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Process exit codes, which mean the same for every command. Only "status" returns 20 to 26.
const (
	CodeOK         = 0 // success; for an upgrade, it has finished
	CodeError      = 1 // any error not listed below
	CodeUsage      = 2 // invalid flags or arguments, or no terminal for a confirmation; nothing changed
	CodeRefused    = 3 // a failed check, an unsafe cluster state, an outdated plan or a conflict; nothing changed
	CodeFailed     = 4 // the upgrade or rollback failed; every member runs an intact binary, old or new
	CodeNeedsHands = 5 // manual intervention is needed: after a failure, a member is down or its state unclear
	CodeDenied     = 6 // not authenticated, not authorized, or the archive is not trusted
	CodeUnknown    = 7 // no server was reachable; an upgrade may still be in progress
	CodeTimeout    = 8 // --timeout expired; the upgrade continues
	CodeCancelled  = 9 // the watched upgrade or rollback was cancelled

	CodeStaged  = 20 // a release is uploaded or being distributed, and its upgrade has not started
	CodeWorking = 21 // an upgrade, rollback or rolling restart is in progress
	CodeWaiting = 22 // an upgrade waits for a precondition, or a rollback for its verdict
	CodePaused  = 23 // the upgrade is paused, or a fleet has halted all upgrades
	CodeStalled = 24 // the upgrade is waiting for an unreachable member
	CodeDrift   = 25 // no upgrade is in progress, but a member runs an unexpected version or shares its ID

	CodeUnavailable = 26 // no member is serving, or fewer than a fleet's MinAvailable
	CodeAlarm       = 27 // there is an alarm, a withdrawn release runs, or a restart has cut the application's jobs

	CodeInterrupt = 130 // the command was interrupted by Ctrl-C; the upgrade continues
	CodeTerminate = 143 // the command was stopped by SIGTERM; the upgrade continues
)

var exitNames = map[int]string{
	CodeOK: "ok", CodeError: "error", CodeUsage: "usage", CodeRefused: "refused", CodeFailed: "failed",
	CodeNeedsHands: "needs-hands", CodeDenied: "denied", CodeUnknown: "unknown", CodeTimeout: "timeout",
	CodeCancelled: "cancelled", CodeStaged: "staged", CodeWorking: "working", CodeWaiting: "waiting",
	CodePaused: "paused", CodeStalled: "stalled", CodeDrift: "drift", CodeInterrupt: "signal", CodeTerminate: "signal",
	CodeUnavailable: "unavailable", CodeAlarm: "alarm",
}

// ExitName returns the name of an exit code as it appears in JSON output, such as "refused". For an unknown code, it
// returns "error".
func ExitName(code int) string {
	return cmp.Or(exitNames[code], "error")
}

// codeOfState returns the process exit code that reports an upgrade's state to scripts. States and exit codes share
// their names, such as "paused" or "failed".
func codeOfState(state situation.State) int {
	for code, name := range exitNames {
		if name == string(state) {
			return code
		}
	}
	return CodeError
}

// An ExitError is the error that a failed command returns, with its process exit code. The command has already printed
// the error, so the caller should not.
type ExitError struct {
	Code int   // one of the Code constants
	Err  error // the cause; may be nil if the code is the only result
}

// Error returns the text of e.Err, or describes the exit code if e.Err is nil.
func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("upgradecmd: %s (exit code %d)", ExitName(e.Code), e.Code)
	}
	return e.Err.Error()
}

// Unwrap returns e.Err.
func (e *ExitError) Unwrap() error { return e.Err }

// ExitCode returns the process exit code for a command's error: 0 for nil, the code of a wrapped [ExitError], and 1 for
// any other error.
func ExitCode(err error) int {
	if err == nil {
		return CodeOK
	}
	if e, ok := errors.AsType[*ExitError](err); ok {
		return e.Code
	}
	return CodeError
}

// Execute runs cmd, your application's root command, and returns the exit code to pass to os.Exit. Any error has
// already been printed, by the upgrade commands or by cobra.
func Execute(ctx context.Context, cmd *cobra.Command) int {
	return ExitCode(cmd.ExecuteContext(ctx))
}

// signalCause and timeoutCause are the causes with which a command's context is cancelled.
type signalCause struct{ sig os.Signal }

func (c *signalCause) Error() string { return "stopped by " + c.sig.String() }

type timeoutCause struct{ text string }

func (c *timeoutCause) Error() string { return c.text }

// An unknownError means that the state of the upgrade could not be determined, usually because no server was reachable.
type unknownError struct {
	lines []string
	err   error
}

func (e *unknownError) Error() string { return e.lines[0] }
func (e *unknownError) Unwrap() error { return e.err }

// codeOf returns the exit code for err. If ctx is done, its cause determines the code instead.
func codeOf(ctx context.Context, err error) int {
	if ctx.Err() != nil {
		return codeOfStop(ctx)
	}

	var (
		exit    *ExitError
		usage   *usageError
		unknown *unknownError
		refusal *api.Refusal
		bad     *archive.Error
	)
	switch {
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &usage):
		return CodeUsage
	case errors.As(err, &unknown):
		return CodeUnknown
	case errors.As(err, &refusal):
		return codeOfRefusal(refusal)
	case errors.As(err, &bad): // found in a local archive
		return codeOfRefusal(situation.RefuseArchive(bad))
	case isConnection(err):
		return CodeUnknown
	}
	return CodeError
}

// codeOfStop returns the exit code for a command whose context is done: CodeTerminate, CodeTimeout or CodeInterrupt.
func codeOfStop(ctx context.Context) int {
	cause := context.Cause(ctx)

	var signal *signalCause
	if errors.As(cause, &signal) && signal.sig == syscall.SIGTERM {
		return CodeTerminate
	}
	var timeout *timeoutCause
	if errors.As(cause, &timeout) || errors.Is(cause, context.DeadlineExceeded) {
		return CodeTimeout
	}
	return CodeInterrupt
}

// codeOfKind returns the exit code for a kind of refusal.
func codeOfKind(k api.Kind) int {
	switch k {
	case api.Untrusted, api.Forbidden:
		return CodeDenied
	case api.Unavailable:
		return CodeUnknown
	}
	return CodeRefused
}

// codeOfRefusal returns the exit code for a refusal. Each reason has one code, whatever the command and wherever the
// refusal originated.
func codeOfRefusal(refusal *api.Refusal) int {
	switch refusal.Reason {
	case httpapi.ReasonScheme, archive.BadPolicy:
		return CodeUsage
	case reasons.ServerDown, reasons.DrainLost:
		return CodeNeedsHands
	case reasons.RestartFailed:
		return CodeFailed
	case reasons.Cancelled:
		return CodeCancelled
	}
	return codeOfKind(refusal.Kind)
}

// isConnection reports whether err means that the server was unreachable or unavailable, rather than that it refused
// the request. This is typical while a server restarts.
func isConnection(err error) bool {
	if refusal, ok := errors.AsType[*api.Refusal](err); ok {
		return refusal.Kind == api.Unavailable
	}
	var (
		op   *net.OpError
		call *url.Error // from the application's own login
	)
	return errors.As(err, &op) || errors.As(err, &call)
}

// asRefusal returns the refusal in err; nil if there is none.
func asRefusal(err error) (refusal *api.Refusal) {
	errors.As(err, &refusal)
	return refusal
}
