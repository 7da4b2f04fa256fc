package upgradecmd

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A serverDownError means that a command's local server has no process left, and that nothing is going to start one.
type serverDownError struct {
	*api.Refusal
	output  []string // the server's panic or last lines; nil if they cannot be read
	next    string   // the command for afterwards, and what it is for
	putBack string   // the command line for a local rollback; "" if none is possible
}

func (e *serverDownError) Unwrap() error { return e.Refusal }

// serverDown returns the error for a local server that is down. status is one that the server reported earlier, and
// output holds the last lines that it wrote.
func (s *session) serverDown(ctx context.Context, status *api.Status, output []string) *serverDownError {
	who := "the server"
	next := "check the result:  " + s.tree.hint(s.cmd, "status")
	if !situation.Single(status) {
		who = status.ObservedBy
		next = "check the result, here or on another member:  " + s.tree.hint(s.cmd, "status")
	}
	refusal := &api.Refusal{
		Kind:    api.Unavailable,
		Reason:  reasons.ServerDown,
		Member:  status.ObservedBy,
		Message: who + " is down: " + noProcessText() + ", and no supervisor is known to be restarting it",
		Remedy:  "fix the cause, and start the server",
	}

	down := &serverDownError{Refusal: refusal, output: output, next: next}
	if canPutBack(ctx, status.ProgramPath) {
		down.putBack = s.putBackOf(status.ProgramPath)
	}
	return down
}

// canPutBack reports whether a local rollback would replace the binary at path.
func canPutBack(ctx context.Context, path string) bool {
	plan, err := putback.Look(ctx, path, "", false)
	if err != nil {
		return false
	}
	defer plan.Close()
	return !plan.RolledBack
}

// lines formats the error for stderr.
func (e *serverDownError) lines(v term.View) []string {
	lines := term.Wrap(v.Sign(false, ""), "  ", term.Clean(e.Message)+" ("+e.Reason+").", v.Width)
	lines = append(lines, lastOutputLines(v, e.output)...)
	lines = append(lines, screen.Row(v, "do", e.Remedy)...)
	if e.putBack != "" {
		lines = append(lines, screen.Row(v, "or", "if its version is at fault, first roll back:  "+e.putBack)...)
	}
	return append(lines, screen.Row(v, "then", e.next)...)
}

// restartAwaitedLines formats the warning that a server has no process, and that restarter may still start one.
func restartAwaitedLines(v term.View, restarter string, output []string) []string {
	text := "the server is down: " + noProcessText() + ". This command waits, because " + term.Clean(restarter) +
		" may restart it."
	return append(term.Wrap("warning: ", "  ", text, v.Width), lastOutputLines(v, output)...)
}

func noProcessText() string {
	return "no process has been seen for " + humanize.Span(limits.ServerDownAfter)
}

// lastOutputLines formats the last output of a server, or says where to find it.
func lastOutputLines(v term.View, output []string) []string {
	if len(output) == 0 {
		return screen.Row(v, "output", "none could be read from here; check the server's log")
	}
	return append([]string{"  last output of the server:"}, screen.QuotedOutput(output)...)
}
