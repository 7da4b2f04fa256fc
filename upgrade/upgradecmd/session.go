package upgradecmd

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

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
	reporter   *screen.Reporter
	watches    bool // writes JSON lines rather than one document
	answers    *bufio.Reader
	warned     []string     // flags already reported as having no effect
	size       atomic.Int64 // number of members in the last response

	liveness  *livenessCheck            // nil unless the command watches
	connected atomic.Pointer[time.Time] // when the client was ready for requests

	mu             sync.Mutex
	failed         error // the first error from writing to stdout
	outputOptional bool  // the command succeeds even if failed is set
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
func (t *tree) verb(watches bool, b body) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		// Even invalid options need a session, which prints the error.
		opts, optionsErr := t.options(cmd)
		s := t.newSession(cmd, opts, watches)
		ctx := cmp.Or(cmd.Context(), context.Background())
		stopOutliving := s.outliveReader()
		defer stopOutliving()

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

		s.reporter = s.newReporter(s.progressFormat())
		return s.runInterruptibly(ctx, b, args)
	}
}

// newSession returns a session for one execution of cmd. It shows no progress until it gets another reporter.
func (t *tree) newSession(cmd *cobra.Command, opts options, watches bool) *session {
	s := &session{
		tree:    t,
		options: opts,
		cmd:     cmd,
		watches: watches,
		out:     t.Stream(cmd.OutOrStdout(), opts.noColour),
		err:     t.Stream(cmd.ErrOrStderr(), opts.noColour),
	}
	s.out.Style.Plain = opts.mode == modePlain
	s.err.Style.Plain = opts.mode == modePlain
	s.reporter = s.newReporter(screen.Silent)
	return s
}

// newReporter returns a reporter that writes to the session's streams.
func (s *session) newReporter(format screen.Format) *screen.Reporter {
	return screen.NewReporter(screen.Output{
		Format: format, Print: s.print, Emit: s.emit, Err: s.err, OutView: s.outView, ErrView: s.errView,
	})
}

// progressFormat returns the format that --output and --progress select.
func (s *session) progressFormat() screen.Format {
	switch {
	case s.json && s.watches:
		return screen.JSON
	case s.mode == modeTTY:
		return screen.Live
	case s.mode == modePlain:
		return screen.Lines
	}
	return screen.Silent
}

// runBody runs b. If the command watches, it ends b early when its local server is down for good.
func (s *session) runBody(ctx context.Context, b body, args []string) error {
	if !s.watches {
		return s.explainSilence(ctx, b(ctx, s, args))
	}

	check, checked := newLivenessCheck(ctx, s)
	s.liveness = check
	err := b(checked, s, args)

	isDown := check.stop()
	hasResult := err == nil || errors.As(err, new(*ExitError))
	if isDown && !hasResult {
		return s.serverGone(ctx, &check.status, check.output)
	}
	return s.explainSilence(ctx, err)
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
			Confirm:     s.confirmHazards,
			Open:        s.openArchive,
		}, args)
	})
}

// finish prints the command's error and JSON result as needed, and returns nil or an *ExitError for cobra.
func (s *session) finish(ctx context.Context, err error) error {
	if err == nil {
		err = s.outputFailure()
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
