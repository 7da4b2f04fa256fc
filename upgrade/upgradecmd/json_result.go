package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

// jsonResult is the last JSON line of a command that watches, and the only output of any other command that fails.
type jsonResult struct {
	Type     string      `json:"type"` // result
	ExitCode int         `json:"exit_code"`
	ExitName string      `json:"exit_name"`
	Error    *jsonError  `json:"error,omitempty"`
	Status   *api.Status `json:"status,omitempty"`
}

type jsonError struct {
	Message string      `json:"message"`
	Kind    string      `json:"kind,omitempty"`
	Reason  string      `json:"reason,omitempty"`
	Remedy  string      `json:"remedy,omitempty"`
	Next    string      `json:"next,omitempty"` // a command, and what it is for
	Member  string      `json:"member,omitempty"`
	Gate    string      `json:"gate,omitempty"`
	Until   *time.Time  `json:"until,omitempty"`
	Checks  []api.Check `json:"checks,omitempty"`
	Output  []string    `json:"output,omitempty"` // the last lines of a server that is down
}

// result writes the final JSON object with the exit code and error, if the output is JSON and needs one.
func (s *session) result(ctx context.Context, code int, err error) {
	if !s.json {
		return
	}
	if code == CodeOK && !s.watches { // on success, only a stream of JSON lines ends with a result object
		return
	}

	s.mu.Lock()
	wroteDocument := s.wroteDocument
	final := s.final
	s.mu.Unlock()
	if wroteDocument { // stdout gets only one document
		return
	}

	result := jsonResult{Type: "result", ExitCode: code, ExitName: ExitName(code), Status: final}
	if err != nil {
		result.Error = s.toJSONError(ctx, err)
	}
	s.emit(result)
}

// toJSONError converts a command's error for the JSON result.
func (s *session) toJSONError(ctx context.Context, err error) *jsonError {
	refusal := s.toRefusal(ctx, err)
	out := &jsonError{
		Message: secret.HideUsers(messageOf(refusal)),
		Kind:    string(refusal.Kind),
		Reason:  refusal.Reason,
		Remedy:  secret.HideUsers(refusal.Remedy),
		Member:  refusal.Member,
		Gate:    refusal.Gate,
		Checks:  refusal.Checks,
	}
	if !refusal.Until.IsZero() {
		out.Until = &refusal.Until
	}

	// An interrupted command reports only the interruption, so it takes no advice from err.
	if ctx.Err() != nil {
		return out
	}

	// Some errors carry advice beyond their refusal.
	var (
		down   *serverDownError
		advice *advised
		start  *notStarted
	)
	switch {
	case errors.As(err, &down):
		out.Next = screen.FirstStep(s.errView(0), &down.status)
		out.Output = down.status.Members[0].Output
	case errors.As(err, &advice):
		out.Next = advice.next
		out.Remedy = cmp.Or(refusal.Remedy, advice.next)
	case errors.As(err, &start) && refusal.Remedy == "":
		hint := func(words ...string) string { return s.tree.hint(s.cmd, words...) }
		out.Remedy = "the archive stays staged; " + start.next(hint)
	}
	return out
}
