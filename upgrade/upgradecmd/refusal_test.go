package upgradecmd

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Every error has a reason, kind and remedy in JSON, even if it does not come from a server. No reason has two exit
// codes.
func TestEveryErrorHasReasonKindAndRemedy(t *testing.T) {
	ended := func(cause error) context.Context {
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		return ctx
	}
	_, missing := os.Open(t.TempDir() + "/none")
	canceled := &api.Refusal{Kind: api.Unavailable, Reason: httpapi.ReasonUnreachable, Message: "no answer", Err: context.Canceled}
	codes := map[string]int{}
	for _, c := range []struct {
		ctx    context.Context
		err    error
		reason string
		code   int
	}{
		{ended(&signalCause{os.Interrupt}), canceled, "Interrupted", CodeInterrupt},
		{ended(&signalCause{syscall.SIGTERM}), canceled, "Terminated", CodeTerminate},
		{ended(&timeoutCause{"your --timeout of 1s ended"}), canceled, "TimedOut", CodeTimeout},
		{t.Context(), loginError(errors.New("no such user")), reasons.NoLogin, CodeDenied},
		{t.Context(), usagef("no such word"), "Usage", CodeUsage},
		{t.Context(), &unknownError{lines: []string{"nobody answers"}}, httpapi.ReasonUnreachable, CodeUnknown},
		{t.Context(), canceled, httpapi.ReasonUnreachable, CodeUnknown},
		{t.Context(), &archive.Error{Reason: archive.Expired, Detail: "it expired"}, archive.Expired, CodeDenied},
		{t.Context(), missing, "File", CodeError},
		{t.Context(), errors.New("it broke"), httpapi.TypeInternal, CodeError},
	} {
		s := &session{tree: &tree{Machine: term.ThisMachine()}, cmd: New(Config{Program: "provd"})}
		s.tree.root = s.cmd
		no, code := s.toRefusal(c.ctx, c.err), codeOf(c.ctx, c.err)
		if no.Reason != c.reason || code != c.code || no.Kind == "" || no.Message == "" || no.Remedy == "" {
			t.Errorf("%v: exit code %d, %+v; want %d, %s", c.err, code, no, c.code, c.reason)
		}
		if other, ok := codes[no.Reason]; ok && other != code {
			t.Errorf("%s ends with %d and with %d", no.Reason, other, code)
		}
		codes[no.Reason] = code
	}
}

// An interrupted upload and a missing login have a reason, kind and remedy.
func TestInterruptAndMissingLoginInJSON(t *testing.T) {
	makeArchive(t)
	args := []string{"upgrade", "stage", "provd-4.12.0.zip", "-o", "json"}
	synctest.Test(t, func(t *testing.T) {
		r := start(t, setup{script: "cluster", args: args, change: func(s *script) { s.Rate = 1 }})
		time.Sleep(10 * time.Second)
		r.signals <- os.Interrupt
		r.wait(t)
		wantWhole(t, r, "Interrupted")
	})
	locked := func(c *Config) {
		c.Connect = func(context.Context, Target) (httpapi.ClientConfig, error) {
			return httpapi.ClientConfig{}, errors.New("there is no file of users")
		}
	}
	r := run(t, setup{script: "cluster", args: args, config: locked})
	if wantWhole(t, r, reasons.NoLogin); r.code != CodeDenied {
		t.Errorf("exit code %d without a login", r.code)
	}
}
