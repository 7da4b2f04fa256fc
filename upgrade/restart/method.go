package restart

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// ErrNotReacquired is wrapped by the error of a Restart after which this process cannot
// serve on: it has released something for the next program, and could not get it back.
var ErrNotReacquired = errors.New("resources released for the new process could not be reacquired")

// A Method is a way to start the server again, with the program that is then at its path.
type Method struct {
	Name string // "exec", "hand-over", "exit", "command"; for people

	// Check returns nil if Restart is expected to work for the program at path. Otherwise
	// the error says why not, and what to do. Check changes nothing. If the error has a
	// method Fix() (text, command string), the prerequisites of an upgrade show that.
	Check func(ctx context.Context, path string) error

	// Warnings returns what a restart would do that the operator should know of before,
	// though it is no reason to refuse: a child process that may run twice, for example.
	// Each may have a method Fix, as the error of Check. Nil: there is never anything.
	Warnings func(ctx context.Context) []error

	// Restart starts the server again. It does not return if the process is replaced or
	// ended by it. If somebody else ends the process, it returns nil as soon as that is
	// certain. After an error the process goes on as before, unless the error wraps
	// ErrNotReacquired.
	Restart func(ctx context.Context, path string) error

	// Overlaps says that this process serves on while the next program starts. Restart
	// then lets the clients finish itself: do not drain before it, and close no store.
	Overlaps bool

	// Confirm tells the previous program that this one is confirmed, if that still waits
	// to take over again. Nil if nobody ever waits.
	Confirm func()

	// InPlace says that Restart turns this process into the next program, by exec. PID,
	// environment and open descriptors stay. Nothing of the previous program is left that
	// could watch the next one.
	InPlace bool

	// Become turns this process into the program at path, as an InPlace Method does,
	// whatever Restart does. It is used when a program is put back: the bad program does
	// not live long enough to hand over, and it is better if no supervisor sees it end.
	// It returns as Restart does. Nil if the Method is InPlace, or has no sockets to pass
	// on.
	Become func(ctx context.Context, path string) error

	// KeepSockets is called right before the application stops for a restart. From then on
	// its listeners and packet connections are passed on even if it closes them, and the
	// idle connections of a drain are closed. Nothing undoes that. Nil if the Method has no
	// sockets to pass on.
	KeepSockets func()

	// NextParent is the process that will be the parent of the next program while this
	// one lives on beside it. Nil: this one.
	NextParent func() int

	// Lend gives copies of the listeners and packet connections to process pid, a watcher,
	// which may have to start this program again. When that process replaces itself by exec,
	// it must have the copies as the descriptors from first on, and variable in its
	// environment. Then the program that it starts finds them as after Restart. What give
	// gets is valid until it returns. Nil: there is nothing to lend.
	Lend func(pid, first int, give func(variable string, descriptors []int) error) error

	// Alone reports whether nobody starts the server again if the next program dies. Nil:
	// somebody does.
	Alone func() bool

	// Policy returns nil if the server is started again however the next program ends, as
	// far as can be seen. It returns a *PolicyError if it is not, and any other error if
	// that cannot be told, if no supervisor is seen, or if Check refuses. Nil: nobody can
	// tell.
	Policy func(ctx context.Context) error

	// Last returns what the restart that began this process did to its clients. It is the
	// zero Report if there was none, or if the Method cannot know.
	Last func() Report

	// Traffic has the request counts of the servers that are attached to a Sockets, for canary analysis. Exec and
	// HandOver set it, as does Exit with ExitConfig.Sockets; copy it from Exec into any other Method.
	Traffic *traffic.Meter

	// ConfirmTimeout is how long this process waits for Confirm of the next one; 0 if it does not wait.
	ConfirmTimeout time.Duration
}

// A Report counts what a restart did to clients.
type Report struct {
	Waited   time.Duration // from the beginning of the drain until nothing was in flight
	Paused   time.Duration // from the last accept of the old process to Ready of the new one; 0 if one of them always accepted
	Retired  int           // connections that were asked to leave, or were idle at the bound, and ended without a request in flight
	Cut      int           // connections that were closed with a request, or a part of one, in flight
	Hijacked int           // connections that belong to the host and were left to it, or closed after their grace time
	Passed   int           // sockets that went on
}

// A fixable error knows what the operator can do about it. The prerequisites ask for that.
type fixable struct {
	error
	text, command string
}

func (f fixable) Unwrap() error               { return f.error }
func (f fixable) Fix() (text, command string) { return f.text, f.command }
