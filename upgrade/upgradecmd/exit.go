package upgradecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Exit codes. They mean the same for every verb.
const (
	CodeOK         = 0 // did what was asked; for an upgrade: finished
	CodeError      = 1 // anything not below
	CodeUsage      = 2 // wrong flags or words, or a question and no terminal; nothing changed
	CodeRefused    = 3 // a check, a gate, a plan id or a conflict said no; nothing changed
	CodeFailed     = 4 // the run failed; every member runs a whole program, old or new
	CodeNeedsHands = 5 // the run failed, and a member is down or unclear: act now
	CodeDenied     = 6 // not authenticated, not allowed, or the archive is not trusted
	CodeUnknown    = 7 // nobody could be reached; a run may go on
	CodeTimeout    = 8 // --timeout ended; a run goes on
	CodeCancelled  = 9 // somebody cancelled the run that was watched

	// Only from status --exit-code.
	CodeStaged  = 20 // staging or staged
	CodeWorking = 21
	CodeWaiting = 22 // working, and a gate holds it
	CodePaused  = 23 // working, and somebody holds it; or a fleet is halted
	CodeStalled = 24 // working, and a member does not answer that it waits for
	CodeDrift   = 25 // none or finished, and a member runs another version than the last run left, or shares its ID

	CodeUnavailable = 26 // no member serves, or fewer than the MinAvailable of a fleet
	CodeAlarm       = 27 // none or finished, and canary analysis or a bake time has raised an alarm

	CodeInterrupt = 130 // Ctrl-C: stopped watching; a run goes on
	CodeTerminate = 143 // SIGTERM, likewise
)

var exitNames = map[int]string{
	CodeOK: "ok", CodeError: "error", CodeUsage: "usage", CodeRefused: "refused", CodeFailed: "failed",
	CodeNeedsHands: "needs-hands", CodeDenied: "denied", CodeUnknown: "unknown", CodeTimeout: "timeout",
	CodeCancelled: "cancelled", CodeStaged: "staged", CodeWorking: "working", CodeWaiting: "waiting",
	CodePaused: "paused", CodeStalled: "stalled", CodeDrift: "drift", CodeInterrupt: "signal", CodeTerminate: "signal",
	CodeUnavailable: "unavailable", CodeAlarm: "alarm",
}

// ExitName returns the name of an exit code, as -o json prints it.
func ExitName(code int) string {
	if name, ok := exitNames[code]; ok {
		return name
	}
	return "error"
}

// codeOfState returns the exit code that has the name of state.
func codeOfState(state situation.State) int {
	for code, name := range exitNames {
		if name == string(state) {
			return code
		}
	}
	return CodeError
}

// An ExitError is returned by the commands for everything but success. They have already
// told the operator, so there is nothing left to print.
type ExitError struct {
	Code int
	Err  error // may be nil where the code says it all
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("upgradecmd: %s (exit code %d)", ExitName(e.Code), e.Code)
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

// ExitCode returns the exit code for the error of a command: that of the ExitError in it,
// 0 for nil, and 1 for any other error.
func ExitCode(err error) int {
	if err == nil {
		return CodeOK
	}
	var e *ExitError
	if errors.As(err, &e) {
		return e.Code
	}
	return CodeError
}

// Execute runs cmd, the root of a program, and returns the exit code. These commands, or
// cobra, have already printed the error.
func Execute(ctx context.Context, cmd *cobra.Command) int {
	return ExitCode(cmd.ExecuteContext(ctx))
}

// Causes with which the context of a command ends.
type signalCause struct{ sig os.Signal }

func (c *signalCause) Error() string { return "stopped by " + c.sig.String() }

type timeoutCause struct{ text string }

func (c *timeoutCause) Error() string { return c.text }

// unknownError says that nobody could be reached for as long as it made sense.
type unknownError struct {
	lines []string
	err   error
}

func (e *unknownError) Error() string { return e.lines[0] }
func (e *unknownError) Unwrap() error { return e.err }

// codeOf returns the exit code for an error, given the context it happened under.
func codeOf(ctx context.Context, err error) int {
	if ctx.Err() != nil {
		var sig *signalCause
		var late *timeoutCause
		switch cause := context.Cause(ctx); {
		case errors.As(cause, &sig) && sig.sig == syscall.SIGTERM:
			return CodeTerminate
		case errors.As(cause, &late), errors.Is(cause, context.DeadlineExceeded):
			return CodeTimeout
		default:
			return CodeInterrupt
		}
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
	case errors.As(err, &bad): // on this machine
		return codeOfRefusal(api.RefuseArchive(bad))
	case isConnection(err):
		return CodeUnknown
	}
	return CodeError
}

func codeOfKind(k api.Kind) int {
	switch k {
	case api.Untrusted, api.Forbidden:
		return CodeDenied
	case api.Unavailable:
		return CodeUnknown
	}
	return CodeRefused
}

// codeOfRefusal goes by the reason alone: each has one code, whichever command hears it,
// and whoever says it.
func codeOfRefusal(no *api.Refusal) int {
	switch no.Reason {
	case httpapi.ReasonScheme, archive.BadPolicy:
		return CodeUsage
	}
	return codeOfKind(no.Kind)
}

// isConnection reports whether err says that no answer came, as opposed to one
// that says no. A server that is restarting, or a proxy before it, gives these.
func isConnection(err error) bool {
	var refusal *api.Refusal
	if errors.As(err, &refusal) {
		return refusal.Kind == api.Unavailable
	}
	var (
		op   *net.OpError
		call *url.Error // of a host's own login
	)
	return errors.As(err, &op) || errors.As(err, &call)
}

// asRefusal returns the refusal in err; nil if there is none.
func asRefusal(err error) (no *api.Refusal) {
	errors.As(err, &no)
	return no
}
