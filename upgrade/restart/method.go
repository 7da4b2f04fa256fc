package restart

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// ErrNotReacquired is wrapped by the error of [Method.Restart] if this process can no longer serve: it released
// resources for the new process, and could not reacquire them when the restart failed.
var ErrNotReacquired = errors.New("resources released for the new process could not be reacquired")

// A Method is a way to restart the server with the binary at a given path. [Sockets.Exec], [Sockets.HandOver], [Exit]
// and [Command] return the built-in methods.
type Method struct {
	// Name identifies the method in messages: "exec", "hand-over", "exit" or "command".
	Name string

	// Check returns nil if Restart is expected to work for the binary at path. Otherwise the error explains the problem
	// and its remedy. Check changes nothing. If the error has a method Fix() (text, command string), the checks before
	// an upgrade show its results as the remedy.
	Check func(ctx context.Context, path string) error

	// Warnings returns side effects of a restart that the operator should know about but that do not prevent it, such
	// as a child process that may run twice. Each may have a Fix method, like the error of Check. Warnings may be nil.
	Warnings func(ctx context.Context) []error

	// Restart restarts the server with the binary at path. It does not return if it replaces or exits the process. If
	// another process will stop this one, it returns nil as soon as that is certain. After an error the process
	// continues as before, unless the error wraps [ErrNotReacquired].
	Restart func(ctx context.Context, path string) error

	// Overlaps is true if this process keeps serving while the new one starts. Restart then lets clients finish, so do
	// not drain or close stores before calling it.
	Overlaps bool

	// Confirm notifies the old process of a hand-over, if it still stands by, that this process has been accepted. It
	// is nil if the method never leaves a process on standby.
	Confirm func()

	// InPlace is true if Restart executes the new binary in this process. PID, environment and open descriptors stay
	// the same, and no old process remains that could monitor the new binary.
	InPlace bool

	// Become executes the binary at path in this process, regardless of how Restart works. A local rollback uses it,
	// because the failing binary may not live long enough for a hand-over, and the supervisor should not see it exit.
	// Like Restart, it returns only on failure. It is nil if InPlace is true, or if the method has no sockets to pass
	// on.
	Become func(ctx context.Context, path string) error

	// KeepSockets is called right before the application stops for a restart. From then on, listeners and packet
	// connections are passed on even if the application closes them. It cannot be undone. It is nil if the method has
	// no sockets to pass on.
	KeepSockets func()

	// NextParent returns the PID of the process that will be the parent of the new process in a hand-over. If
	// NextParent is nil, the parent is this process.
	NextParent func() int

	// Lend shares the listeners and packet connections with the watchdog, the helper process pid that restarts the
	// server after a crash. It calls give with an environment entry and duplicated descriptors, which are valid until
	// give returns. When the watchdog executes the server, it must have the descriptors at consecutive numbers starting
	// at first, and variable in its environment. The server then inherits the sockets as after Restart. Lend is nil if
	// there are no sockets to share.
	Lend func(pid, first int, give func(variable string, descriptors []int) error) error

	// Alone reports whether the server is unsupervised, so that nothing would restart it if the new binary crashed. If
	// Alone is nil, a supervisor is assumed.
	Alone func() bool

	// Policy checks the supervisor's restart policy. It returns nil if the server appears to be restarted after any
	// kind of exit, and otherwise an error that describes the policy. It also returns an error if the policy cannot be
	// determined, if no supervisor is detected, or if Check fails. If Policy is nil, the policy is unknown.
	Policy func(ctx context.Context) error

	// Last reports how the restart that started this binary affected clients. It returns the zero Report if there was
	// no restart, or if the method cannot know.
	Last func() Report

	// Traffic holds the request counts by which canary analysis compares a new binary with the previous one. Exec and
	// HandOver set it, as does Exit with [ExitConfig.Sockets]; copy it from [Sockets.Exec] into any other Method.
	Traffic *traffic.Meter

	// Control lets the upgrade engine wait for slow requests before it drains, and report child processes
	// that an exec has cut off. The methods that set Traffic set it too; copy it in the same way.
	Control socketcontrol.Control

	// ConfirmTimeout is how long the old process waits for the new one to call Confirm, or 0 if it does not wait.
	ConfirmTimeout time.Duration
}

// A Report describes how a restart affected clients.
type Report struct {
	// Waited is the time from the start of the drain until no request was in flight.
	Waited time.Duration
	// Paused is how long new clients had to wait: from when the old binary stopped accepting until the new one called
	// [Sockets.Ready]. It is 0 if one of them was always accepting.
	Paused time.Duration
	// Retired counts the connections that closed without a request in flight, because they were idle or their clients
	// were asked to disconnect.
	Retired int
	// Cut counts the connections that were closed with a complete or partial request in flight.
	Cut int
	// Hijacked counts the connections that the application manages itself, such as WebSockets, and that were still open
	// at the restart or were closed after their grace period.
	Hijacked int
	// Passed counts the sockets and files that were passed to the new binary.
	Passed int
}

// A fixable is an error with a remedy for the operator, which the checks before an upgrade display.
type fixable struct {
	error
	text, command string
}

func (f fixable) Unwrap() error               { return f.error }
func (f fixable) Fix() (text, command string) { return f.text, f.command }
