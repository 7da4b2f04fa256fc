package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"os/user"
	"syscall"

	shellquote "github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// putBack returns the command that rolls one machine back by changing its files directly.
func (t *tree) putBack() *cobra.Command {
	cmd := leaf("put-back", "Roll back locally when the server does not respond",
		`Stop a hung or crashing server and restore its previous binary. Run this on the
server's machine, as the server's user or root. The supervisor, the watchdog or
this command then restarts the server. If none was running, start it as usual.
The command succeeds only once the server answers.

A binary that passed its trial is kept as the new previous binary. It is not
replaced while its server responds (use "rollback"), after NoWayBack, or after a
commit. Quorum is not checked, and no other member is changed.

--restore-data restores the pre-upgrade data and sets the current data aside. If
the previous version already runs on unchecked data, or --to names the running
version, the server is only restarted with its data copy.

Run this command from the server's binary or, if that crashes at startup, from
.NAME.previous in the same directory. Any other copy requires --program.`)
	cmd.Flags().String("program", "", "path of the server's binary, when running another copy")
	cmd.Flags().String("to", "", "retained version to restore (default: the previous version)")
	cmd.Flags().Bool(restoreFlag, false, "restore the pre-upgrade data and set the current data aside")
	cmd.RunE = t.verb(true, runPutBack)
	return cmd
}

// runPutBack implements put-back, which rolls back the server on this machine without its cooperation.
func runPutBack(ctx context.Context, s *session, args []string) error {
	if len(args) > 0 {
		return usagef("put-back takes no arguments; --program PATH names the server's binary")
	}
	path, err := s.serverBinary()
	if err != nil {
		return err
	}
	p, err := putback.Look(ctx, path, flagText(s.cmd, "to"), flagBool(s.cmd, restoreFlag))
	if err != nil {
		return s.putBackError(path, err)
	}
	return s.doPutBack(ctx, p)
}

// doPutBack asks for confirmation, performs the local rollback p, and reports whether the server responds again.
func (s *session) doPutBack(ctx context.Context, p *putback.Plan) error {
	defer p.Close()
	path := p.Program
	// A binary that has passed its trial should get a normal rollback if its server still responds.
	if p.Accepted {
		if err := s.mayReplaceAccepted(ctx, p); err != nil {
			return s.putBackError(path, err)
		}
	}
	if err := s.confirmPutBack(ctx, p); err != nil {
		return err
	}
	s.onInterrupt("Whether "+term.Clean(p.To)+" was restored is not known.", "Repeat the command to finish.")
	s.reporter.Doing("ending " + term.Clean(p.From))
	if p.Server != 0 { // a hangup must not leave the server suspended
		hangUps := make(chan os.Signal, 1)
		signal.Notify(hangUps, syscall.SIGHUP)
		defer signal.Stop(hangUps)
	}
	out, err := p.Do(ctx, whoAmI())
	if err != nil {
		return s.putBackError(path, err)
	}
	answers := out.Server != 0 && out.Refused == "" && s.awaitAnswer(ctx, p)
	s.reporter.Doing("")
	fields := map[string]any{"program": p.Program, "from": p.From, "to": p.To, "starts": string(out.Starter), "process": max(out.Server, 0)}
	if out.Kept != "" {
		fields["kept"] = out.Kept
	}
	if out.Data != nil {
		fields["data"] = out.Data
	}
	word := "put back"
	if p.DataOnly {
		word = "restarted"
	}
	text := startedText(p, out)
	silent := out.Server != 0 && out.Refused == "" && !answers
	fields["answers"] = answers
	if silent {
		text = fmt.Sprintf("%s, but its %s does not answer; check its log, and restart it if it hangs",
			term.Clean(p.To), processText(out.Server))
	}
	s.done(word, text, fields)
	s.printText(func(v term.View) []string { return append(s.afterPutBack(v, p, out), s.dataAfterPutBack(v, p, out)...) })
	if out.Refused != "" {
		return &ExitError{Code: CodeNeedsHands, Err: errors.New(p.To + " does not start: " + out.Refused)}
	}
	if out.Server == 0 {
		return &ExitError{Code: CodeNeedsHands, Err: errors.New("the server has not been started")}
	}
	if silent {
		return &ExitError{Code: CodeNeedsHands, Err: errors.New("the server does not answer")}
	}
	return nil
}

// serverBinary returns the path of the server's binary, derived from --program or from this executable.
func (s *session) serverBinary() (string, error) {
	path := flagText(s.cmd, "program")
	if path == "" {
		self, err := os.Executable()
		if err != nil {
			return "", usagef("cannot find the path of this binary: %v\nName the server's binary with --program", err)
		}
		path = self
	}
	path, err := putback.Server(path)
	if err != nil {
		return "", usagef("cannot find the server's binary: %v", err)
	}
	return path, nil
}

// putBackError converts an error that prevented a local rollback of the binary at path into a refusal with advice.
func (s *session) putBackError(path string, err error) error {
	var no *putback.Obstacle
	switch {
	case errors.As(err, &no):
		return &api.Refusal{Kind: api.Conflict, Reason: no.Reason,
			Message: "cannot roll back " + path + ": " + no.Why, Remedy: s.putBackRemedy(no)}
	case errors.Is(err, putback.ErrUnseen):
		return &api.Refusal{Kind: api.Forbidden, Reason: reasons.NotPermitted, Message: err.Error(),
			Remedy: "repeat the command with sudo, or kill the server first", Err: err}
	case errors.Is(err, fs.ErrPermission):
		return &api.Refusal{Kind: api.Forbidden, Reason: reasons.NotPermitted, Message: err.Error(),
			Remedy: "repeat the command as the server's user, or with sudo", Err: err}
	}
	return err
}

// putBackRemedy returns the advice for a refused local rollback.
func (s *session) putBackRemedy(no *putback.Obstacle) string {
	const manually = "stop the server, copy the binary of a fixed release over this one, and start it"
	switch {
	case len(no.Kept) > 0:
		return "name the version to restore; kept: " + term.Clean(screen.AndList(no.Kept)) + ":  " + s.putBackAgain("--to", no.Kept[0])
	case no.Reason == putback.NoWayBack, no.Reason == putback.Committed:
		return "install a fixed release; if the server does not respond, " + manually +
			". An older binary needs a backup of its data"
	case no.Reason == putback.Restored:
		return "nothing if the server is running; otherwise check its log. To go further back, name the version with --to"
	case no.Reason == putback.NoCopy, no.Reason == putback.DataReplicated:
		return "roll back without --" + restoreFlag + ", or restore a backup"
	case no.Reason == putback.NoPrevious:
		return "install a release that works; if the server does not respond, " + manually
	}
	remedy := "if another member hangs, run this command on its machine"
	if len(s.endpoints) < 2 { // a standalone server
		remedy = "check the server's log: no upgrade has changed this binary"
	}
	if flagText(s.cmd, "program") == "" {
		remedy += "; if this is not the server's own binary, give its path:  " + s.putBackLine("PATH")
	}
	return remedy
}

// inCluster reports whether the server is known to have other members.
func (s *session) inCluster(p *putback.Plan) bool { return p.InCluster() || len(s.endpoints) > 1 }

// afterPutBack returns the lines to print after a local rollback: where the replaced binary is, and what to do next.
func (s *session) afterPutBack(v term.View, p *putback.Plan, out putback.Outcome) (lines []string) {
	from := term.Clean(p.From)
	to := term.Clean(p.To)
	if len(p.Others) > 0 {
		lines = screen.Row(v, "or",
			"if "+to+" does not start, put "+term.Clean(p.Others[0])+" in its place:  "+s.putBackAgain("--to", p.Others[0]))
	}
	// The rest concerns only a replaced binary that had passed its trial.
	if !p.Accepted {
		return lines
	}
	kept := from + " could not be kept"
	if out.Kept != "" {
		kept = from + " is kept as " + term.Clean(out.Kept)
	}
	lines = append(lines, screen.Row(v, "kept", kept)...)
	if s.inCluster(p) {
		lines = append(lines, screen.Row(v, "then", "roll back the other members too:  "+v.Hint("rollback"))...)
	}
	return lines
}

// starterText returns a sentence that explains which process will start the previous binary after the local rollback p.
func starterText(p *putback.Plan) string {
	to := term.Clean(p.To)
	switch p.Starter {
	case putback.Supervisor:
		return cmp.Or(term.Clean(p.Name), "Its supervisor") + " starts " + to + " then."
	case putback.Watchdog:
		return fmt.Sprintf("The watchdog (process %d) then starts %s.", p.By, to)
	case putback.Parent:
		return fmt.Sprintf("%s still runs (process %d), and resumes serving.", to, p.By)
	case putback.Command:
		return "This command starts " + to + ", because no supervisor was detected."
	}
	return "The server is not running; start it afterwards unless its supervisor does."
}

// confirmPutBack describes the local rollback p, and asks the operator to confirm it.
func (s *session) confirmPutBack(ctx context.Context, p *putback.Plan) error {
	means := fmt.Sprintf("This restores %s in place of %s at %s.",
		term.Clean(p.To), term.Clean(p.From), term.Clean(p.Program))
	if p.Server != 0 {
		means = fmt.Sprintf("This kills %s (process %d), aborting its requests, and restores %s at %s.",
			term.Clean(p.From), p.Server, term.Clean(p.To), term.Clean(p.Program))
	}
	whether := "roll back from " + term.Clean(p.From) + " to " + term.Clean(p.To)
	if p.DataOnly {
		means = term.Clean(p.To) + " stays at " + term.Clean(p.Program) + "."
		whether = "restore the copy of the data"
		if p.Server != 0 {
			means += fmt.Sprintf(" Its process (%d) is killed, aborting its requests.", p.Server)
		}
	}
	paragraphs := []string{means + " " + starterText(p)}
	if p.Copy != nil {
		text := screen.RestoreText("", *p.Copy)
		paragraphs = append(paragraphs, text)
		whether = whether + "\n" + text
		s.printIfUnprompted(text)
	}
	if (p.Accepted || p.DataOnly) && s.inCluster(p) {
		const warning = "warning: this server is a member of a cluster, and put-back does not check quorum. " +
			"The other members stay as they are."
		paragraphs = append(paragraphs, warning)
		s.printIfUnprompted(warning)
	}
	return s.confirm(ctx, confirmation{
		required:     "confirmation is required to " + whether,
		to:           "To confirm without a terminal",
		withYes:      s.putBackAgain("--yes"),
		consequences: paragraphs,
		question:     "Roll back? [y/N] ",
		ifDeclined:   "to roll back later:  " + s.putBackAgain(),
	})
}

// startedText describes whether the previous binary is running after a local rollback, and which process started it.
func startedText(p *putback.Plan, out putback.Outcome) string {
	to := term.Clean(p.To)
	if out.Server == 0 && out.Refused != "" {
		return to + ", which has exited"
	}
	if out.Server == 0 {
		text := to + ", but it is not running yet; start the server"
		switch {
		case p.Name != "":
			text += " by " + term.Clean(p.Name)
		case len(p.Args()) > 0:
			text += " as it was:  " + term.Clean(shellquote.Join(p.Args()...))
		}
		return text
	}
	who := map[putback.Starter]string{
		putback.Supervisor: "its supervisor has started it", putback.Watchdog: "the watchdog has started it",
		putback.Parent: "it never stopped", putback.Command: "this command has started it",
	}[out.Starter]
	if out.Starter == putback.Supervisor && p.Name != "" {
		who = term.Clean(p.Name) + " has started it"
	}
	return fmt.Sprintf("%s, %s: %s", to, processText(out.Server), who)
}

// processText names the process of [putback.Outcome].
func processText(pid int) string {
	if pid < 0 {
		return "process (hidden from this user)"
	}
	return fmt.Sprint("process ", pid)
}

// whoAmI returns the name of the invoking user, also under sudo.
func whoAmI() string {
	if name := os.Getenv("SUDO_USER"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return fmt.Sprint("user ", os.Getuid())
}

// putBackLine returns the command line to suggest for a local rollback of the server binary at path. If path is "", it
// omits --program.
func (t *tree) putBackLine(path string) string {
	words := []string{"put-back"}
	if path != "" {
		words = append(words, "--program", path)
	}
	return t.hint(t.root, words...)
}
