package upgradecmd

import (
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// errorLines formats a command's error for stderr: what happened, its consequences, and what to do next.
func (s *session) errorLines(ctx context.Context, code int, err error) []string {
	v := s.errView(0)
	if ctx.Err() != nil {
		return s.stoppedLines(ctx, v, err)
	}

	refusal := asRefusal(err)
	var (
		usage      *usageError
		unknown    *unknownError
		down       *serverDownError
		start      *notStarted
		badArchive *archive.Error
	)
	// The order matters, because some of these errors wrap a refusal.
	switch {
	case errors.As(err, &usage):
		lines := strings.Split("usage: "+usage.Text, "\n")
		return append(lines, "Help:  "+s.typed(s.cmd)+" --help")

	case errors.As(err, &unknown):
		lines := term.Wrap(v.Sign(false, ""), "  ", unknown.lines[0], v.Width)
		return append(lines, unknown.lines[1:]...)

	case errors.As(err, &down):
		return down.lines(v)

	case errors.As(err, &start):
		lines := refusalLines(v, code, start.Refusal, "Nothing was changed on any member; the archive stays staged.")
		lines = append(lines, screen.Row(v, "then", start.next(v.Hint))...)
		return append(lines, screen.Row(v, "or", "remove the archive:  "+v.Hint("unstage"))...)

	case refusal != nil && refusal.Reason == reasons.NotConfirmed:
		lines := term.Wrap(v.Sign(false, ""), "  ", notDone(s.cmd.Name())+" Nothing was changed.", v.Width)
		if refusal.Remedy != "" {
			lines = append(lines, screen.Row(v, "do", refusal.Remedy)...)
		}
		return lines

	case refusal != nil:
		return s.advisedRefusalLines(v, code, refusal, asAdvised(err))

	case errors.As(err, &badArchive):
		return archiveErrorLines(v, code, badArchive)

	case isConnection(err):
		lines := term.Wrap(v.Sign(false, "no answer: "), "  ", term.Clean(err.Error()), v.Width)
		lines = append(lines, screen.Row(v, "tried", term.Clean(strings.Join(s.endpoints, " ")))...)
		lines = append(lines, screen.Row(v, "do", seeServer)...)
		return append(lines, ifItHangsLine(v))
	}
	return term.Wrap(v.Sign(false, "error: "), "  ", term.OneLine(err.Error()), v.Width)
}

// stoppedLines formats the message of a command that a signal or --timeout has stopped, and that has returned err.
func (s *session) stoppedLines(ctx context.Context, v term.View, err error) []string {
	s.mu.Lock()
	message := s.interruptLines
	s.mu.Unlock()

	lines := []string{stoppedText(ctx)}
	if len(message) > 0 {
		lines[0] += " " + message[0]
		lines = append(lines, message[1:]...)
	}

	// If the command was waiting for an unavailable server, show its last failure.
	if last := asRefusal(err); last != nil && last.Kind == api.Unavailable {
		lines = append(lines, screen.Row(v, "last", lastFailureText(last))...)
		lines = append(lines, screen.Row(v, "do", remedyText(last))...)
	}
	return lines
}

// lastFailureText describes the refusal for whose end a command was waiting when it was stopped.
func lastFailureText(last *api.Refusal) string {
	text := term.OneLine(messageOf(last))
	if cutOffRefusal(last) != nil {
		text += " (" + last.Reason + ")"
	}
	return text
}

// advisedRefusalLines formats a refusal, followed by the commands to run next. advice may be nil.
func (s *session) advisedRefusalLines(v term.View, code int, refusal *api.Refusal, advice *advised) []string {
	state := ""
	if code == CodeRefused {
		state = "Nothing was changed."
	}
	shown := *refusal
	if advice != nil && advice.replacesRemedy {
		shown.Remedy = ""
	}

	lines := refusalLines(v, code, &shown, state)
	if advice != nil {
		lines = append(lines, screen.Row(v, "then", advice.next)...)
	}

	if refusal.Reason == httpapi.ReasonUnreachable {
		lines = append(lines, s.majorityLines(v)...)
		if advice == nil { // no next step was printed above, so suggest a general one
			lines = append(lines, ifItHangsLine(v))
		}
	}
	return lines
}

// ifItHangsLine suggests a local rollback for a server that does not respond.
func ifItHangsLine(v term.View) string {
	return "  or     if it hangs on a new version, on its machine:  " + v.Hint("put-back")
}

// majorityLines returns a hint that a running cluster member may not respond without a quorum. It returns nil for a
// single endpoint.
func (s *session) majorityLines(v term.View) []string {
	if len(s.endpoints) < 2 {
		return nil
	}
	return screen.Row(v, "", "in a cluster, check that a majority of the members is running")
}

// stoppedText returns the message for an interrupted command, and mentions --timeout if that was the cause.
func stoppedText(ctx context.Context) string {
	if late, ok := errors.AsType[*timeoutCause](context.Cause(ctx)); ok {
		return "Stopped: " + late.text + "."
	}
	return "Stopped."
}

// refusalLines formats a server's refusal with its failed checks and remedy. state, if not empty, is a sentence about
// the resulting state.
func refusalLines(v term.View, code int, refusal *api.Refusal, state string) []string {
	lines := term.Wrap(v.Sign(false, ""), "  ", refusalHeadline(v, code, refusal, state), v.Width)

	if refusal.Member != "" {
		lines = append(lines, screen.Row(v, "member", term.Clean(refusal.Member))...)
	}
	if !refusal.Until.IsZero() {
		lines = append(lines, screen.Row(v, "until", v.Clock(refusal.Until))...)
	}
	for _, line := range screen.ProblemLines(v, refusal.Checks) {
		if line != "" {
			lines = append(lines, line)
		}
	}

	// NothingToCommit needs no action, so its remedy is not shown.
	hasRemedy := refusal.Remedy != "" && refusal.Reason != reasons.NothingToCommit
	if hasRemedy && !remedyRepeatsFix(refusal.Checks, refusal.Remedy) {
		remedy := screen.ServerText(v, remedyText(refusal))
		lines = append(lines, screen.Row(v, "do", screen.CommandsIn(v, remedy))...)
	}
	return lines
}

// refusalHeadline returns "refused: MESSAGE (REASON). STATE", with another first word for some exit codes. It omits
// that word if the message already starts with it.
func refusalHeadline(v term.View, code int, refusal *api.Refusal, state string) string {
	word := "refused"
	switch code {
	case CodeDenied:
		word = "denied"
	case CodeUnknown:
		word = "no answer"
		if cutOffRefusal(refusal) != nil { // the refusal is the server's answer
			word = "unavailable"
		}
	}

	headline := strings.TrimSuffix(screen.ServerText(v, messageOf(refusal)), ".")
	if refusal.Reason != "" {
		headline += " (" + term.Clean(refusal.Reason) + ")"
	}
	headline += "."
	if state != "" {
		headline += " " + state
	}

	if strings.HasPrefix(headline, word) {
		return headline
	}
	return word + ": " + headline
}

// messageOf returns the message of a refusal. For a connection failure, it appends the underlying error.
func messageOf(refusal *api.Refusal) string {
	if refusal.Err == nil {
		return refusal.Message
	}
	if refusal.Message == "" {
		return refusal.Err.Error()
	}

	connectionFailed := refusal.Reason == httpapi.ReasonUnreachable || refusal.Reason == httpapi.ReasonCertificate
	if connectionFailed {
		return refusal.Message + ": " + refusal.Err.Error()
	}
	return refusal.Message
}

// remedyText returns a refusal's remedy in the commands' style, where a single sentence has no capital or full stop.
// For credential and CA errors, it names the flags, which the server cannot know.
func remedyText(refusal *api.Refusal) string {
	if refusal.Reason == httpapi.ReasonUnauthenticated {
		return "the token is wrong or has expired: give a new one with --token-file FILE"
	}
	if errors.As(refusal.Err, new(x509.UnknownAuthorityError)) {
		return "pass the CA certificate file: --ca-file ca.pem"
	}

	text := term.Clean(refusal.Remedy)
	sentence, hasFullStop := strings.CutSuffix(text, ".")
	oneSentence := hasFullStop && !strings.Contains(sentence, ". ")
	// A second capital marks an acronym, which stays as it is.
	capitalized := len(sentence) > 1 && screen.IsUpper(sentence[0]) && !screen.IsUpper(sentence[1])
	if oneSentence && capitalized {
		return strings.ToLower(sentence[:1]) + sentence[1:]
	}
	return text
}

// remedyRepeatsFix reports whether remedy only repeats the fix of one of the checks, and so need not be printed.
func remedyRepeatsFix(checks []api.Check, remedy string) bool {
	return slices.ContainsFunc(checks, func(c api.Check) bool {
		rest, startsWithText := strings.CutPrefix(remedy, c.Fix.Text)
		between, endsWithCommand := strings.CutSuffix(rest, c.Fix.Command)
		between = strings.TrimSpace(between)
		addsNothing := between == "" || between == "Run:"
		return startsWithText && endsWithCommand && addsNothing
	})
}

// archiveErrorLines formats an error in a local archive.
func archiveErrorLines(v term.View, code int, bad *archive.Error) []string {
	word := "refused"
	if code == CodeDenied {
		word = "denied"
	}
	text := term.Clean(bad.Detail)
	if bad.Name != "" {
		text = term.Quote(bad.Name) + " " + text
	}
	if bad.Err != nil {
		text += ": " + term.Clean(bad.Err.Error())
	}
	lines := term.Wrap(v.Sign(false, word+": "), "  ", text+" ("+term.Clean(bad.Reason)+"). Nothing was changed.", v.Width)
	if do := bad.Remedy(); do != "" {
		lines = append(lines, screen.Row(v, "do", term.Clean(do))...)
	}
	return lines
}

// notDone returns the message for a command whose confirmation was declined.
func notDone(command string) string {
	switch command {
	case "auto":
		return "Policy not applied."
	case "commit":
		return "Not committed."
	case "rollback", "put-back":
		return "Not rolled back."
	case "cancel", "unstage":
		return "Not cancelled."
	}
	return "Not started."
}

// An advised is a refusal plus the command line to run next, which a server cannot know.
type advised struct {
	*api.Refusal
	next           string
	replacesRemedy bool // the remedy is not printed, because next would repeat it
}

func (e *advised) Unwrap() error { return e.Refusal }

// asAdvised returns the advised refusal in err; nil if there is none.
func asAdvised(err error) (advice *advised) {
	errors.As(err, &advice)
	return advice
}

// advise attaches the command that the operator should run next to a server's refusal. It returns other errors, and
// refusals without such a command, unchanged. before is the status before the request.
func (s *session) advise(err error, before *api.Status) error {
	refusal := asRefusal(err)
	if refusal == nil || codeOfKind(refusal.Kind) != CodeRefused {
		return err
	}

	// The suggestion must not lead to another version than the one that the operator has named.
	if to := s.runOptions.To; slices.Contains(situation.RollbackOf(before).ByName, to) {
		before = situation.WithTarget(before, to)
	}
	next := situation.AfterRefusal(*before, s.cmd.Name(), refusal, s.runOptions.Forget...)
	if next.Command == nil {
		return err
	}

	remedySaysMore := refusal.Reason == reasons.PreviousChanged || refusal.Reason == reasons.NotFinished
	return &advised{
		Refusal:        refusal,
		next:           term.Clean(next.Text) + ":  " + s.tree.hint(s.cmd, next.Command...),
		replacesRemedy: !remedySaysMore,
	}
}
