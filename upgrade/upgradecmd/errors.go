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
	s.mu.Lock()
	leaving := s.interruptLines
	s.mu.Unlock()
	if ctx.Err() != nil {
		lines := []string{stoppedText(ctx)}
		if len(leaving) > 0 {
			lines = append([]string{stoppedText(ctx) + " " + leaving[0]}, leaving[1:]...)
		}
		var last *api.Refusal
		if errors.As(err, &last) && last.Kind == api.Unavailable {
			lines = append(lines, screen.Row(v, "last", messageOf(last))...)
			lines = append(lines, screen.Row(v, "do", remedyText(last))...)
		}
		return lines
	}
	var (
		usage   *usageError
		unknown *unknownError
		down    *serverDownError
		start   *notStarted
		advice  *advised
		refusal *api.Refusal
		bad     *archive.Error
	)
	if errors.As(err, &refusal) {
		refusal.Checks = withoutSkipAdvice(refusal.Checks, s.runOptions.Skip)
	}
	switch {
	case errors.As(err, &usage):
		lines := strings.Split(usage.Text, "\n")
		lines[0] = "usage: " + lines[0]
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
	case errors.As(err, &refusal):
		left := ""
		if code == CodeRefused {
			left = "Nothing was changed."
		}
		shown := *refusal
		if errors.As(err, &advice) && advice.instead {
			shown.Remedy = ""
		}
		lines := refusalLines(v, code, &shown, left)
		if advice != nil {
			lines = append(lines, screen.Row(v, "then", advice.next)...)
		}
		if refusal.Reason == httpapi.ReasonUnreachable {
			lines = append(lines, s.majorityLines(v)...)
			if advice == nil {
				lines = append(lines, "  or     if it hangs on a new version, on its machine:  "+v.Hint("put-back"))
			}
		}
		return lines
	case errors.As(err, &bad):
		return archiveErrorLines(v, code, bad)
	case isConnection(err):
		lines := term.Wrap(v.Sign(false, "no answer: "), "  ", term.Clean(err.Error()), v.Width)
		lines = append(lines, screen.Row(v, "tried", term.Clean(strings.Join(s.endpoints, " ")))...)
		lines = append(lines, screen.Row(v, "do", seeServer)...)
		return append(lines, "  or     if it hangs on a new version, on its machine:  "+v.Hint("put-back"))
	}
	return term.Wrap(v.Sign(false, "error: "), "  ", term.Clean(err.Error()), v.Width)
}

// majorityLines returns a hint that a running cluster member may not respond without a quorum. It returns nil for a
// single endpoint.
func (s *session) majorityLines(v term.View) []string {
	if len(s.endpoints) < 2 {
		return nil
	}
	return screen.Row(v, "", "in a cluster, check that a majority of the members is running")
}

// withoutSkipAdvice returns a copy of the failed checks whose output will not suggest --skip-check for the IDs in
// skipped, which the operator has already passed. Such checks can still fail, because older library versions enforce
// them during an upload.
func withoutSkipAdvice(checks []api.Check, skipped []string) []api.Check {
	checks = slices.Clone(checks)
	for i := range checks {
		checks[i].Skippable = checks[i].Skippable && !slices.Contains(skipped, checks[i].ID)
	}
	return checks
}

// stoppedText returns the message for an interrupted command, and mentions --timeout if that was the cause.
func stoppedText(ctx context.Context) string {
	var late *timeoutCause
	if errors.As(context.Cause(ctx), &late) {
		return "Stopped: " + late.text + "."
	}
	return "Stopped."
}

// refusalLines formats a server's refusal with its failed checks and remedy. left, if not empty, is a sentence about
// the resulting state.
func refusalLines(v term.View, code int, no *api.Refusal, left string) []string {
	word := "refused"
	switch code {
	case CodeDenied:
		word = "denied"
	case CodeUnknown:
		word = "no answer"
	}
	text := strings.TrimSuffix(screen.ServerText(v, messageOf(no)), ".")
	if no.Reason != "" {
		text += " (" + term.Clean(no.Reason) + ")"
	}
	text += "."
	if left != "" {
		text += " " + left
	}
	if !strings.HasPrefix(text, word) {
		text = word + ": " + text
	}
	lines := term.Wrap(v.Sign(false, ""), "  ", text, v.Width)
	if no.Member != "" {
		lines = append(lines, screen.Row(v, "member", term.Clean(no.Member))...)
	}
	if !no.Until.IsZero() {
		lines = append(lines, screen.Row(v, "until", v.Clock(no.Until))...)
	}
	lines = append(lines, slices.DeleteFunc(screen.ProblemLines(v, no.Checks), func(line string) bool { return line == "" })...)
	if no.Remedy != "" && no.Reason != reasons.NothingToCommit && !remedyRepeatsFix(no.Checks, no.Remedy) {
		lines = append(lines, screen.Row(v, "do", screen.CommandsIn(v, screen.ServerText(v, remedyText(no))))...)
	}
	return lines
}

// messageOf returns the message of a refusal. For a connection failure, it appends the underlying error.
func messageOf(no *api.Refusal) string {
	silent := no.Reason == httpapi.ReasonUnreachable || no.Reason == httpapi.ReasonCertificate
	switch {
	case no.Err == nil || no.Message != "" && !silent:
		return no.Message
	case no.Message == "":
		return no.Err.Error()
	}
	return no.Message + ": " + no.Err.Error()
}

// remedyText returns a refusal's remedy in the commands' style, where a single sentence has no capital or full stop.
// For credential and CA errors, it names the flags, which the server cannot know.
func remedyText(no *api.Refusal) string {
	text := term.Clean(no.Remedy)
	if no.Reason == httpapi.ReasonUnauthenticated {
		return "the token is wrong or has expired: give a new one with --token-file FILE"
	}
	if errors.As(no.Err, new(x509.UnknownAuthorityError)) {
		return "pass the CA certificate file: --ca-file ca.pem"
	}
	one, whole := strings.CutSuffix(text, ".")
	if whole && !strings.Contains(one, ". ") && len(one) > 1 && screen.IsUpper(one[0]) && !screen.IsUpper(one[1]) {
		return strings.ToLower(one[:1]) + one[1:]
	}
	return text
}

// remedyRepeatsFix reports whether remedy only repeats the fix of one of the checks, and so need not be printed.
func remedyRepeatsFix(checks []api.Check, remedy string) bool {
	return slices.ContainsFunc(checks, func(c api.Check) bool {
		rest, text := strings.CutPrefix(remedy, c.Fix.Text)
		rest, command := strings.CutSuffix(rest, c.Fix.Command)
		rest = strings.TrimSpace(rest)
		return text && command && (rest == "" || rest == "Run:")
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
	next    string
	instead bool // next replaces the remedy, which it would otherwise repeat
}

func (e *advised) Unwrap() error { return e.Refusal }

// advise attaches the command that the operator should run next to a server's refusal. It returns other errors, and
// refusals without such a command, unchanged. before is the status before the request.
func (s *session) advise(err error, before *api.Status) error {
	no := asRefusal(err)
	if no == nil || codeOfKind(no.Kind) != CodeRefused {
		return err
	}
	next := situation.AfterRefusal(*before, s.cmd.Name(), no, s.runOptions.Forget...)
	if next.Command == nil {
		return err
	}
	adds := no.Reason == reasons.PreviousChanged || no.Reason == reasons.NotFinished // the remedy has more to say
	return &advised{no, term.Clean(next.Text) + ":  " + s.tree.hint(s.cmd, next.Command...), !adds}
}
