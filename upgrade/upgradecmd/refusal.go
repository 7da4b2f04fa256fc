package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"syscall"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// Kinds of what no server has refused: the command itself, or whoever typed it, ended it.
const (
	kindStopped api.Kind = "Stopped" // by Ctrl-C, a signal, or --timeout
	kindUsage   api.Kind = "Usage"
	kindError   api.Kind = "Error"
)

// seeServer is what to do where nobody answers.
const seeServer = "check that the server is running and the endpoint is correct (--endpoint URL)"

// loginError is why no server was spoken to: the login that it needs is not there.
func loginError(err error) error {
	var no *api.Refusal
	var usage *usageError
	if errors.As(err, &no) || errors.As(err, &usage) || isConnection(err) {
		return err
	}
	return &api.Refusal{Kind: api.Forbidden, Reason: reasons.NoLogin, Message: err.Error(),
		Remedy: "log in as a user of that server, or give --token-file FILE"}
}

// toRefusal is err as programs are toRefusal it: whatever ended a command has a reason, a kind, and
// what to do next.
func (s *session) toRefusal(ctx context.Context, err error) *api.Refusal {
	if ctx.Err() != nil {
		return s.stoppedRefusal(ctx)
	}
	var (
		no      *api.Refusal
		bad     *archive.Error
		usage   *usageError
		unknown *unknownError
		file    *fs.PathError
	)
	switch {
	case errors.As(err, &no) && no.Remedy == "" && no.Reason == httpapi.ReasonUnreachable:
		whole := *no
		whole.Remedy = seeServer
		return &whole
	case errors.As(err, &no):
		return no
	case errors.As(err, &bad):
		return api.RefuseArchive(bad)
	case errors.As(err, &usage):
		return &api.Refusal{Kind: kindUsage, Reason: reasons.Usage, Message: usage.Text,
			Remedy: "see " + s.typed(s.cmd) + " --help"}
	case errors.As(err, &unknown), isConnection(err):
		return &api.Refusal{Kind: api.Unavailable, Reason: httpapi.ReasonUnreachable, Message: err.Error(),
			Remedy: seeServer}
	case errors.As(err, &file):
		return &api.Refusal{Kind: kindError, Reason: reasons.File, Message: err.Error(),
			Remedy: "check that " + file.Path + " exists and is accessible"}
	}
	return &api.Refusal{Kind: kindError, Reason: httpapi.TypeInternal, Message: err.Error(), Remedy: "fix the error, then try again"}
}

// stoppedRefusal says who ended the command, and what the servers do.
func (s *session) stoppedRefusal(ctx context.Context) *api.Refusal {
	no := &api.Refusal{Kind: kindStopped, Reason: reasons.Interrupted, Message: stoppedText(ctx)}
	var sig *signalCause
	var late *timeoutCause
	switch cause := context.Cause(ctx); {
	case errors.As(cause, &sig) && sig.sig == syscall.SIGTERM:
		no.Reason = reasons.Terminated
	case errors.As(cause, &late), errors.Is(cause, context.DeadlineExceeded):
		no.Reason = reasons.TimedOut
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.interruptLines) > 0 {
		no.Message += " " + s.interruptLines[0]
	}
	if len(s.interruptLines) > 1 {
		no.Remedy = s.interruptLines[1]
	}
	no.Remedy = cmp.Or(no.Remedy, "repeat the command")
	return no
}
