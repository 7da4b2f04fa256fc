package upgradecmd

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/offline"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A serverDownError means that the server on this machine is down or hangs. Its journal says what to do.
type serverDownError struct {
	*api.Refusal
	status api.Status
}

func (e *serverDownError) Unwrap() error { return e.Refusal }

// fromJournal returns refusal with the status of the server whose binary is at path.
func (s *session) fromJournal(ctx context.Context, refusal *api.Refusal, path string) *serverDownError {
	status := offline.Status(context.WithoutCancel(ctx), path, s.Product, s.Name)
	return &serverDownError{Refusal: refusal, status: status}
}

// serverGone returns the error for a local server that has lost its last process while the command was waiting for it.
// earlier is a status that it has reported, and output holds its last lines.
func (s *session) serverGone(ctx context.Context, earlier *api.Status, output []string) error {
	who := "the server"
	if !situation.Single(earlier) {
		who = earlier.ObservedBy
	}

	down := s.fromJournal(ctx, &api.Refusal{
		Kind:    api.Unavailable,
		Reason:  reasons.ServerDown,
		Member:  earlier.ObservedBy,
		Message: who + " is down: " + noProcessText() + ", and no supervisor is known to be restarting it",
		Remedy:  "fix the cause, and start the server",
	}, earlier.ProgramPath)
	down.status.Waiting.Reason = reasons.ServerDown
	down.status.Waiting.Do = down.Remedy
	down.status.Members[0].Output = output
	return down
}

// explainSilence returns err as a serverDownError if it means that no server has answered, and the journal on this
// machine explains why. A server with a process and without a recent upgrade may only be at another address.
func (s *session) explainSilence(ctx context.Context, err error) error {
	hadAnswer := s.size.Load() > 0 // the command then knows more than the journal
	if ctx.Err() != nil || hadAnswer || !isConnection(err) || errors.As(err, new(*ExitError)) {
		return err
	}
	refusal := s.toRefusal(ctx, err)
	unanswered := refusal.Reason == reasons.Unreachable || refusal.Reason == reasons.NoServer
	path := s.localBinary()
	if !unanswered || path == "" {
		return err
	}

	down := s.fromJournal(ctx, refusal, path)
	if down.hasProcess() && !situation.ReleaseMayBeCause(&down.status) {
		return err
	}
	return down
}

func (e *serverDownError) hasProcess() bool { return e.status.Waiting.Reason != reasons.ServerDown }

// localBinary returns the path of the binary of the server on this machine. It returns "" if there is none, or if the
// operator has named other endpoints.
func (s *session) localBinary() string {
	if !slices.Equal(s.endpoints, endpointList(s.Endpoints)) {
		return ""
	}
	return s.findBinary()
}

// findBinary returns the path of a binary that has run as a server, or "". It tries this executable, and then one that
// is named after the product, in the working directory and in PATH.
func (s *session) findBinary() string {
	self, _ := os.Executable()
	inPath, _ := exec.LookPath(s.Product)
	for _, candidate := range []string{self, s.Product, inPath} {
		if path, err := putback.Server(candidate); candidate != "" && err == nil && offline.Knows(path) {
			return path
		}
	}
	return ""
}

// impatiently returns a context that ends with a serverDownError once the server on this machine has no process, or has
// not answered for answerTime. A person should not have to wait for the retries that suit a script.
func (s *session) impatiently(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for wait.For(ctx, time.Second) == nil {
			path := s.localBinary()
			if path == "" {
				return
			}

			refusal := &api.Refusal{Kind: api.Unavailable, Reason: reasons.Unreachable, Message: "no answer in time",
				Remedy: "check the server's log"}
			down := s.fromJournal(ctx, refusal, path)
			asked := s.connected.Load() // the time for a login does not count
			if !down.hasProcess() || (asked != nil && time.Since(*asked) >= answerTime) {
				cancel(down)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// lines formats the error for stderr.
func (e *serverDownError) lines(v term.View) []string {
	headline := term.Clean(e.Message) + " (" + e.Reason + ")."
	return append(term.Wrap(v.Sign(false, ""), "  ", headline, v.Width), screen.DownLines(v, &e.status)...)
}

// restartAwaitedLines formats the warning that a server has no process, and that restarter may still start one.
func restartAwaitedLines(v term.View, restarter string, output []string) []string {
	text := "the server is down: " + noProcessText() + ". This command waits, because " + term.Clean(restarter) +
		" may restart it."
	return append(term.Wrap("warning: ", "  ", text, v.Width), screen.LastOutputLines(v, output)...)
}

func noProcessText() string {
	return "no process has been seen for " + humanize.Span(limits.ServerDownAfter)
}
