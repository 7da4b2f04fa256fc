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

// Values for the parameter watches of verb.
const (
	jsonLines    = true  // JSON output is a stream of lines, and the command notices if its local server is down
	jsonDocument = false // JSON output is one document
)

// verb returns a cobra RunE function that runs b in a new session. If watches is set, JSON output is a stream of lines
// rather than one document.
//
//go:noinline
func (t *tree) verb(watches bool, b body) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		// Even invalid options need a session, which prints the error.
		opts, optionsErr := t.options(cmd)
		s := t.newSession(cmd, opts, watches)
		ctx := cmp.Or(cmd.Context(), context.Background())

		// Look for secrets first, so that no other message can repeat one.
		if err := t.checkMisplacedSecrets(cmd, args); err != nil {
			forgetValues(cmd)
			return s.finish(ctx, err)
		}

		// All checks run, and the first error is reported.
		repeatedErr := s.checkRepeated()
		runFlagsErr := s.readRunFlags(args)
		if err := cmp.Or(optionsErr, repeatedErr, runFlagsErr); err != nil {
			return s.finish(ctx, err)
		}

		s.reporter = s.newReporter()
		return s.runInterruptibly(ctx, b, args)
	}
}

// newSession returns a session for one execution of cmd. It shows no progress until it gets another reporter.
func (t *tree) newSession(cmd *cobra.Command, opts options, watches bool) *session {
	s := &session{
		tree:     t,
		options:  opts,
		cmd:      cmd,
		watches:  watches,
		out:      t.Stream(cmd.OutOrStdout(), opts.noColour),
		err:      t.Stream(cmd.ErrOrStderr(), opts.noColour),
		reporter: screen.Silent{},
	}
	s.out.Style.Plain = opts.mode == modePlain
	s.err.Style.Plain = opts.mode == modePlain
	return s
}

// newReporter returns the progress reporter that --output and --progress select.
func (s *session) newReporter() screen.Reporter {
	out := screen.Output{Print: s.print, Err: s.err, OutView: s.outView, ErrView: s.errView, Resized: s.Resized}
	switch {
	case s.json && s.watches:
		return &screen.JSONReporter{Emit: s.emit}
	case s.mode == modeTTY:
		return screen.NewTTYReporter(out)
	case s.mode == modePlain:
		return screen.NewPlainReporter(out)
	}
	return screen.Silent{}
}

// runInterruptibly runs b until it returns, and prints its result. A signal or --timeout cancels the context of b.
func (s *session) runInterruptibly(ctx context.Context, b body, args []string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if s.timeout > 0 {
		cause := &timeoutCause{"your --timeout of " + term.LimitText(s.timeout) + " ended"}
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, s.timeout, cause)
		defer stop()
	}

	signals, stopSignals := s.Signals()
	defer stopSignals()
	hangUps, stopHangUps := s.hangUps()
	defer stopHangUps()

	result := make(chan error, 1)
	go func() {
		s.warnOfFlags()
		err := s.runBody(ctx, b, args)
		s.reporter.Close()
		result <- err
	}()

	interrupted := false
	for {
		select {
		case err := <-result:
			return s.finish(ctx, err)
		case sig := <-hangUps:
			// A hangup never cuts the wait short, because it may arrive twice: from the kernel and from the shell.
			cancel(&signalCause{sig})
		case sig := <-signals:
			cancel(&signalCause{sig})
			if interrupted { // an earlier signal or hangup has already cancelled b, so do not wait for it any longer
				return &ExitError{Code: codeOfStop(ctx), Err: context.Cause(ctx)}
			}
		}
		interrupted = true // only a signal or a hangup gets here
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
	return t.verb(jsonDocument, func(ctx context.Context, s *session, args []string) error {
		return b(ctx, &release.Session{
			Cmd:         s.cmd,
			Path:        t.path(),
			Product:     t.Product,
			MaxArchive:  t.MaxArchive,
			View:        s.outView(0),
			Interactive: s.interactive(),
			Getenv:      t.Getenv,
			Progress:    s.reporter.Doing,
			OnInterrupt: s.onInterrupt,
			Result:      s.document,
			AskSecret:   s.askSecret,
			Open:        s.openArchive,
		}, args)
	})
}

// finish prints the command's error and JSON result as needed, and returns nil or an *ExitError for cobra.
func (s *session) finish(ctx context.Context, err error) error {
	// A command that could not write its output has failed.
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

	// Print the error, unless it is an ExitError, which the command has printed itself. An interruption is always
	// printed, with its own message.
	code := codeOf(ctx, err)
	var exit *ExitError
	printed := errors.As(err, &exit) && ctx.Err() == nil
	if !printed {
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

	// After an interruption, the refusal describes that rather than err.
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
		out.Next = down.next
		out.Output = down.output
	case errors.As(err, &advice):
		out.Next = advice.next
		out.Remedy = cmp.Or(refusal.Remedy, advice.next)
	case errors.As(err, &start) && refusal.Remedy == "":
		hint := func(words ...string) string { return s.tree.hint(s.cmd, words...) }
		out.Remedy = "the archive stays staged; " + start.next(hint)
	}
	return out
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
