package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Kinds of errors that originate in the command rather than in a server.
const (
	kindStopped api.Kind = "Stopped" // by Ctrl-C, a signal, or --timeout
	kindUsage   api.Kind = "Usage"
	kindError   api.Kind = "Error"
)

// seeServer is the remedy if no server responds.
const seeServer = "check that the server is running and the endpoint is correct (--endpoint URL)"

// loginError converts an error from Config.Connect to a NoLogin refusal, unless it is already a refusal, a usage error
// or a connection failure.
func loginError(err error) error {
	var refusal *api.Refusal
	var usage *usageError
	if errors.As(err, &refusal) || errors.As(err, &usage) || isConnection(err) {
		return err
	}
	return &api.Refusal{Kind: api.Forbidden, Reason: reasons.NoLogin, Message: err.Error(),
		Remedy: "log in as a user of that server, or give --token-file FILE"}
}

// toRefusal converts any error of a command to a refusal, so that JSON output always has a kind, a reason and a remedy.
func (s *session) toRefusal(ctx context.Context, err error) *api.Refusal {
	if ctx.Err() != nil {
		return s.stoppedRefusal(ctx, err)
	}

	if refusal := asRefusal(err); refusal != nil {
		if refusal.Remedy == "" && refusal.Reason == httpapi.ReasonUnreachable {
			amended := *refusal
			amended.Remedy = seeServer
			return &amended
		}
		return refusal
	}

	var (
		badArchive *archive.Error
		usage      *usageError
		unknown    *unknownError
		file       *fs.PathError
	)
	switch {
	case errors.As(err, &badArchive):
		return situation.RefuseArchive(badArchive)
	case errors.As(err, &usage):
		return &api.Refusal{
			Kind:    kindUsage,
			Reason:  reasons.Usage,
			Message: usage.Text,
			Remedy:  "see " + s.typed(s.cmd) + " --help",
		}
	case errors.As(err, &unknown), isConnection(err):
		return &api.Refusal{
			Kind:    api.Unavailable,
			Reason:  httpapi.ReasonUnreachable,
			Message: err.Error(),
			Remedy:  seeServer,
		}
	case errors.As(err, &file):
		return &api.Refusal{
			Kind:    kindError,
			Reason:  reasons.File,
			Message: err.Error(),
			Remedy:  "check that " + file.Path + " exists and is accessible",
		}
	}

	return &api.Refusal{
		Kind:    kindError,
		Reason:  httpapi.TypeInternal,
		Message: err.Error(),
		Remedy:  "fix the error, then try again",
	}
}

// stoppedRefusal returns the refusal for a command that a signal or --timeout has stopped, including the current
// interrupt message. err is what the command has returned.
func (s *session) stoppedRefusal(ctx context.Context, err error) *api.Refusal {
	refusal := &api.Refusal{Kind: kindStopped, Reason: reasons.Interrupted, Message: stoppedText(ctx)}
	switch codeOfStop(ctx) {
	case CodeTerminate:
		refusal.Reason = reasons.Terminated
	case CodeTimeout:
		refusal.Reason = reasons.TimedOut
	}

	// The first line of the interrupt message describes the state, and the second what to do.
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.interruptLines) > 0 {
		refusal.Message += " " + s.interruptLines[0]
	}
	if len(s.interruptLines) > 1 {
		refusal.Remedy = s.interruptLines[1]
	}
	if last := cutOffRefusal(err); last != nil {
		refusal.Message += " Last answer: " + lastFailureText(last) + "."
		refusal.Remedy = cmp.Or(refusal.Remedy, last.Remedy)
	}
	if refusal.Remedy == "" {
		refusal.Remedy = "repeat the command"
	}
	return refusal
}
