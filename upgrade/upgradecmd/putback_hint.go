package upgradecmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// beginRollback connects and reads the status like begin. If no server responds, its error suggests put-back, which
// rolls back without one.
func (s *session) beginRollback(ctx context.Context, args []string, usage string) (client, api.Status, error) {
	c, before, err := s.begin(ctx, args, usage)
	if err == nil {
		return c, before, nil
	}
	unanswered := isConnection(err) || ctx.Err() != nil
	if !unanswered || recordUnavailable(err) { // a local rollback does not bring a database back
		return c, before, err
	}
	if refusal := cutOffRefusal(err); refusal != nil { // this server responds, but the release may have stopped others
		next := "a rollback needs a quorum; if a member crashes or hangs, roll back on its machine:  " +
			s.tree.putBackLine("")
		s.onInterrupt("The cluster has no quorum.", next)
		return c, before, &advised{Refusal: refusal, next: next}
	}

	// No server has answered. Suggest put-back, even if the operator has interrupted the wait.
	ctx = context.WithoutCancel(ctx)
	refusal := s.toRefusal(ctx, err)
	if refusal.Reason == httpapi.ReasonCertificate {
		return c, before, err // a certificate error shows that the server did respond after all
	}

	next := s.putBackAdvice(ctx)
	s.onInterrupt("No server has answered.", next)
	return c, before, &advised{Refusal: refusal, next: next}
}

// putBackAdvice explains how to roll back when no server responds. It gives the exact command line if it finds a server
// on this machine.
func (s *session) putBackAdvice(ctx context.Context) string {
	advice := "a rollback needs a server that responds; if it crashes or hangs, roll back on its machine:  " +
		s.tree.putBackLine("")
	if path := s.findBinary(); path != "" && mayHavePreviousBinary(ctx, path) {
		advice = "a rollback needs a server that responds, and reached none on this machine; " +
			"if it crashes or hangs, roll back without it:  " + s.putBackOf(path)
	}
	return advice
}

// mayHavePreviousBinary reports whether a local rollback of the binary at path can be planned, which changes nothing.
// A lack of permission also counts, because put-back may then work as the server's user, or with sudo.
func mayHavePreviousBinary(ctx context.Context, path string) bool {
	const restoreData = false
	plan, err := putback.Look(ctx, path, "", restoreData)
	if err != nil {
		return errors.Is(err, fs.ErrPermission)
	}
	plan.Close()
	return true
}

// putBackOf returns the command line for a local rollback of the binary at path.
func (s *session) putBackOf(path string) string {
	words := screen.PutBackWords(path)
	return s.withOwnPath(s.tree.hint(s.cmd, append(words, serverFlags(s.cmd, words)...)...))
}

// withOwnPath replaces the first word of a command line with the path of this executable. A suggested recovery command
// then works even if the server's installed binary does not start.
func (s *session) withOwnPath(line string) string {
	self, err := os.Executable()
	if _, rest, ok := strings.Cut(line, " "); ok && err == nil {
		return term.Clean(shellquote.Join(self)) + " " + rest
	}
	return line
}

// putBackAgain returns a command line that repeats this local rollback with the additional arguments more, for use in
// advice. If this executable is a retained previous binary, whose name starts with a dot, the line starts with its
// path, because the server's binary may not start.
func (s *session) putBackAgain(more ...string) string {
	words := []string{"put-back"}
	for _, name := range []string{"program", "to"} {
		if value := flagText(s.cmd, name); value != "" && !slices.Contains(more, "--"+name) {
			words = append(words, "--"+name, value)
		}
	}
	if flagBool(s.cmd, restoreFlag) && !slices.Contains(more, "--"+restoreFlag) {
		words = append(words, "--"+restoreFlag)
	}
	words = append(words, more...)
	line := s.tree.hint(s.cmd, append(words, serverFlags(s.cmd, words)...)...)
	if self, err := os.Executable(); err == nil && strings.HasPrefix(filepath.Base(self), ".") {
		return s.withOwnPath(line)
	}
	return line
}
