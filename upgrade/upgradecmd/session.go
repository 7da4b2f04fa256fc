package upgradecmd

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/release"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A session holds the state of one execution of a command.
type session struct {
	*tree
	options
	cmd        *cobra.Command
	runOptions rollout.Options // run options from the command line
	out, err   term.Stream
	reporter   screen.Reporter
	watches    bool // writes JSON lines rather than one document
	answers    *bufio.Reader
	warned     []string     // flags already reported as having no effect
	size       atomic.Int64 // number of members in the last response

	liveness *livenessCheck // nil unless the command watches

	mu             sync.Mutex
	failed         error // the first error from writing to stdout
	wroteDocument  bool
	final          *api.Status // for the last JSON line
	interruptLines []string    // printed after Ctrl-C or --timeout
}

// A body implements a command. The session prints its error, unless that is an *ExitError, which has been printed
// already.
type body func(ctx context.Context, s *session, args []string) error

// verb returns a cobra RunE function that runs b in a new session. The first signal cancels the context of b, and the
// second returns without waiting for b. If watches is set, JSON output is a stream of lines rather than one document.
//
//go:noinline
func (t *tree) verb(watches bool, b body) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		o, err := t.options(cmd)
		s := &session{tree: t, options: o, cmd: cmd, watches: watches}
		s.out = t.Stream(cmd.OutOrStdout(), o.noColour)
		s.err = t.Stream(cmd.ErrOrStderr(), o.noColour)
		s.out.Style.Plain = o.mode == modePlain
		s.err.Style.Plain = o.mode == modePlain
		s.reporter = screen.Silent{}
		parent := cmp.Or(cmd.Context(), context.Background())
		if err := t.checkMisplacedSecrets(cmd, args); err != nil {
			forgetValues(cmd)
			return s.finish(parent, err)
		}
		if err = cmp.Or(err, s.checkRepeated(), s.readRunFlags(args)); err != nil {
			return s.finish(parent, err)
		}
		out := screen.Output{Print: s.print, Err: s.err, OutView: s.outView, ErrView: s.errView, Resized: t.Resized}
		switch {
		case o.json && watches:
			s.reporter = &screen.JSONReporter{Emit: s.emit}
		case o.mode == modeTTY:
			s.reporter = screen.NewTTYReporter(out)
		case o.mode == modePlain:
			s.reporter = screen.NewPlainReporter(out)
		}
		ctx, cancel := context.WithCancelCause(parent)
		defer cancel(nil)
		if o.timeout > 0 {
			var stop context.CancelFunc
			ctx, stop = context.WithTimeoutCause(ctx, o.timeout,
				&timeoutCause{"your --timeout of " + term.LimitText(o.timeout) + " ended"})
			defer stop()
		}
		signals, quiet := t.Signals()
		defer quiet()
		hangUps, ignoreHangUps := s.hangUps()
		defer ignoreHangUps()

		result := make(chan error, 1)
		go func() {
			s.warnOfFlags()
			err := s.runBody(ctx, b, args)
			s.reporter.Close()
			result <- err
		}()
		for first := true; ; first = false {
			select {
			case err := <-result:
				return s.finish(ctx, err)
			case sig := <-hangUps: // it may arrive twice, from the kernel and from the shell
				cancel(&signalCause{sig})
			case sig := <-signals:
				cancel(&signalCause{sig})
				if !first {
					return &ExitError{Code: codeOf(ctx, context.Canceled), Err: context.Cause(ctx)}
				}
			}
		}
	}
}

// hangUps subscribes to the loss of the terminal if the command is a drain, which has to withdraw its request then. Any
// other command simply dies.
func (s *session) hangUps() (c <-chan os.Signal, stop func()) {
	if s.cmd.Name() != "drain" || s.HungUp == nil {
		return nil, func() {}
	}
	return s.HungUp()
}

// runBody runs b. If the command watches, it ends b early when its local server is down for good.
func (s *session) runBody(ctx context.Context, b body, args []string) error {
	if !s.watches {
		return b(ctx, s, args)
	}

	check, checked := newLivenessCheck(ctx, s)
	s.liveness = check
	err := b(checked, s, args)

	isDown := check.stop()
	hasResult := err == nil || errors.As(err, new(*ExitError))
	if isDown && !hasResult {
		return s.serverDown(ctx, &check.status, check.output)
	}
	return err
}

// releaseVerb returns a cobra RunE function that runs the release command b in a new session.
func (t *tree) releaseVerb(b release.Body) func(*cobra.Command, []string) error {
	return t.verb(false, func(ctx context.Context, s *session, args []string) error {
		return b(ctx, &release.Session{Cmd: s.cmd, Path: t.path(), Product: t.Product, MaxArchive: t.MaxArchive,
			View: s.outView(0), Interactive: s.interactive(), Getenv: t.Getenv, Progress: s.reporter.Doing,
			OnInterrupt: s.onInterrupt, Result: s.document, AskSecret: s.askSecret, Open: s.openArchive}, args)
	})
}

// finish prints the command's error and JSON result as needed, and returns nil or an *ExitError for cobra.
func (s *session) finish(ctx context.Context, err error) error {
	if err == nil {
		s.mu.Lock()
		if s.failed != nil {
			err = fmt.Errorf("write the result: %w", s.failed)
		}
		s.mu.Unlock()
	}
	if err == nil {
		s.result(ctx, CodeOK, nil)
		return nil
	}
	code := codeOf(ctx, err)
	var exit *ExitError
	reported := errors.As(err, &exit) && ctx.Err() == nil
	if !reported {
		lines := s.errorLines(ctx, code, err)
		_, _ = io.WriteString(s.err, strings.Join(lines, "\n")+"\n")
		exit = &ExitError{Code: code, Err: err}
	}
	s.result(ctx, code, exit.Err)
	return exit
}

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
	if !s.json || code == CodeOK && !s.watches {
		return
	}
	s.mu.Lock()
	wrote := s.wroteDocument
	final := s.final
	s.mu.Unlock()
	if wrote {
		return
	}
	r := jsonResult{Type: "result", ExitCode: code, ExitName: ExitName(code), Status: final}
	if err != nil {
		no := s.toRefusal(ctx, err)
		message := secret.HideUsers(messageOf(no))
		remedy := secret.HideUsers(no.Remedy)
		r.Error = &jsonError{message, string(no.Kind), no.Reason, remedy, "", no.Member, no.Gate, nil, no.Checks, nil}
		if !no.Until.IsZero() {
			r.Error.Until = &no.Until
		}
		var led *advised
		var start *notStarted
		var down *serverDownError
		switch {
		case ctx.Err() != nil:
		case errors.As(err, &down):
			r.Error.Next = down.next
			r.Error.Output = down.output
		case errors.As(err, &led):
			r.Error.Next = led.next
			r.Error.Remedy = cmp.Or(no.Remedy, led.next)
		case errors.As(err, &start) && no.Remedy == "":
			r.Error.Remedy = "the archive stays staged; " + start.next(func(words ...string) string { return s.tree.hint(s.cmd, words...) })
		}
	}
	s.emit(r)
}

// print writes permanent lines to stdout, unless the output is JSON.
func (s *session) print(lines ...string) {
	if s.json || len(lines) == 0 {
		return
	}
	s.write([]byte(strings.Join(lines, "\n") + "\n"))
}

// emit writes one JSON object on a line of its own.
func (s *session) emit(object any) {
	s.encode(object, "")
}

// document writes the result of a command: text in lines, or one JSON document.
func (s *session) document(object any, lines func() []string) {
	s.reporter.Doing("")
	if !s.json {
		s.print(lines()...)
		return
	}
	s.mu.Lock()
	s.wroteDocument = true
	s.mu.Unlock()
	s.encode(object, "  ")
}

func (s *session) encode(object any, indent string) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(object); err != nil {
		s.fail(err)
		return
	}
	s.write(b.Bytes())
}

func (s *session) write(data []byte) {
	if _, err := s.out.Write(data); err != nil {
		s.fail(err)
	}
}

// fail records the first output error, which finish reports.
func (s *session) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed == nil {
		s.failed = err
	}
}

// onInterrupt sets the message to print if the command is interrupted or times out from now on.
func (s *session) onInterrupt(lines ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interruptLines = lines
}

// setFinalStatus sets the status that the JSON result includes.
func (s *session) setFinalStatus(final api.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.final = &final
}

// outView returns the rendering settings for stdout. ahead is the offset of the server's clock.
func (s *session) outView(ahead time.Duration) term.View { return s.viewOf(s.out, ahead) }

// errView returns the rendering settings for stderr. ahead is the offset of the server's clock.
func (s *session) errView(ahead time.Duration) term.View { return s.viewOf(s.err, ahead) }

// viewOf returns the rendering settings for w: its style, its size, and the server's time, which leads ours by ahead.
func (s *session) viewOf(w term.Stream, ahead time.Duration) term.View {
	v := term.View{Style: w.Style, Now: time.Now().Add(ahead), Loc: s.Loc, Brief: s.brief()}
	v.Width, v.Height = s.Size(w.Writer)
	v.Hint = func(words ...string) string { return s.tree.hint(s.cmd, words...) }
	return v
}

// interactive reports whether the command can prompt, which requires that stdin and stderr are terminals.
func (s *session) interactive() bool {
	_, _, in := s.Terminal(s.cmd.InOrStdin())
	return in && s.err.TTY
}

// printText clears the live display, and prints the rendered lines to stdout. It does nothing if the output is JSON.
func (s *session) printText(lines func(term.View) []string) {
	if s.json {
		return
	}
	s.reporter.Doing("")
	s.print(lines(s.outView(0))...)
}

// done reports a completed step of the command. fields are for JSON output.
func (s *session) done(word, text string, fields map[string]any) {
	s.reporter.Done(screen.Step{Word: word, Text: text, Fields: fields})
}
