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
	"github.com/leaderlast/leaderlast/upgrade/internal/state/preview"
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
	cmd.RunE = t.verb(jsonLines, runPutBack)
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

// doPutBack asks for confirmation, performs the local rollback plan, and reports whether the server responds again.
func (s *session) doPutBack(ctx context.Context, plan *putback.Plan) error {
	defer plan.Close()
	path := plan.Program

	// A binary that has passed its trial should get a normal rollback if its server still responds.
	if plan.Accepted {
		if err := s.mayReplaceAccepted(ctx, plan); err != nil {
			return s.putBackError(path, err)
		}
	}
	if err := s.confirmPutBack(ctx, plan); err != nil {
		return err
	}

	s.onInterrupt("Whether "+term.Clean(plan.To)+" was restored is not known.", "Repeat the command to finish.")
	s.reporter.Doing("ending " + term.Clean(plan.From))
	if plan.Server != 0 { // the PID of a running server, which plan.Do has to stop
		// Ignore hangups, which would otherwise end this command and could leave that server suspended.
		hangUps := make(chan os.Signal, 1)
		signal.Notify(hangUps, syscall.SIGHUP)
		defer signal.Stop(hangUps)
	}
	outcome, err := plan.Do(ctx, whoAmI())
	if err != nil {
		return s.putBackError(path, err)
	}

	answers := false
	if hasStarted(outcome) {
		answers = s.awaitAnswer(ctx, plan)
	}
	s.reportPutBack(plan, outcome, answers)

	return putBackResult(plan, outcome, answers)
}

// putBackResult returns the command's result after a local rollback. It is nil only if the restored server has started
// and responds. answers is whether it responds.
func putBackResult(plan *putback.Plan, outcome putback.Outcome, answers bool) error {
	switch {
	case outcome.Refused != "":
		return &ExitError{Code: CodeNeedsHands, Err: errors.New(plan.To + " does not start: " + outcome.Refused)}
	case outcome.Server == 0: // no process of the restored binary was seen
		return &ExitError{Code: CodeNeedsHands, Err: errors.New("the server has not been started")}
	case !answers:
		return &ExitError{Code: CodeNeedsHands, Err: errors.New("the server does not answer")}
	}
	return nil
}

// hasStarted reports whether the server has a process after a local rollback, and has not refused to start.
func hasStarted(outcome putback.Outcome) bool {
	return outcome.Server != 0 && outcome.Refused == ""
}

// reportPutBack prints the outcome of a local rollback, and what to do next. answers is whether the server responds.
func (s *session) reportPutBack(plan *putback.Plan, outcome putback.Outcome, answers bool) {
	s.reporter.Doing("")

	fields := map[string]any{
		"program": plan.Program,
		"from":    plan.From,
		"to":      plan.To,
		"starts":  string(outcome.Starter),
		"process": max(outcome.Server, 0), // negative if the process is hidden from this user
		"answers": answers,
	}
	if outcome.Kept != "" {
		fields["kept"] = outcome.Kept
	}
	if outcome.Data != nil {
		fields["data"] = outcome.Data
	}

	word := "put back"
	if plan.DataOnly {
		word = "restarted"
	}
	text := startedText(plan, outcome)
	if hasStarted(outcome) && !answers {
		text = fmt.Sprintf("%s, but its %s does not answer; check its log, and restart it if it hangs",
			term.Clean(plan.To), processText(outcome.Server))
	}

	s.done(word, text, fields)
	s.printText(func(v term.View) []string {
		return append(s.afterPutBack(v, plan, outcome), s.dataAfterPutBack(v, plan, outcome)...)
	})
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
	var obstacle *putback.Obstacle
	switch {
	case errors.As(err, &obstacle):
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  obstacle.Reason,
			Message: "cannot roll back " + path + ": " + obstacle.Why,
			Remedy:  s.putBackRemedy(obstacle),
		}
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
func (s *session) putBackRemedy(obstacle *putback.Obstacle) string {
	if obstacle.Failed {
		return "nothing, if the rollback was what you wanted. Only to undo it:  " +
			s.putBackAgain("--to", obstacle.Kept[0])
	}
	if kept := obstacle.Kept; len(kept) > 0 {
		return "name the version to restore; kept: " + term.Clean(screen.AndList(kept)) + ":  " +
			s.putBackAgain("--to", kept[0])
	}

	const manually = "stop the server, copy the binary of a fixed release over this one, and start it"
	switch obstacle.Reason {
	case putback.NoWayBack, putback.Committed:
		return "install a fixed release; if the server does not respond, " + manually +
			". An older binary needs a backup of its data"
	case putback.Restored:
		return "nothing if the server is running; otherwise check its log. To go further back, name the version with --to"
	case putback.NoCopy, putback.DataReplicated:
		return "roll back without --" + restoreFlag + ", or restore a backup"
	case putback.Unvouched:
		return "if the previous version can read the database, move that copy away and repeat the command. " +
			"Otherwise restore the copy, which sets later writes aside:  " + s.putBackAgain("--"+restoreFlag)
	case putback.NoPrevious:
		return "install a release that works; if the server does not respond, " + manually
	}

	// Otherwise the operator may have the wrong machine or the wrong file.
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

// confirmPutBack describes the local rollback plan, and asks the operator to confirm it.
func (s *session) confirmPutBack(ctx context.Context, plan *putback.Plan) error {
	action := "roll back from " + term.Clean(plan.From) + " to " + term.Clean(plan.To)
	if plan.DataOnly {
		action = "restore the copy of the data"
	}
	required := "confirmation is required to " + action // the error message if there is neither a terminal nor --yes
	paragraphs := []string{putBackEffect(plan) + " " + starterText(plan)}

	if plan.Copy != nil {
		text := term.Clean(preview.RestoreText("", *plan.Copy))
		paragraphs = append(paragraphs, text)
		required += "\n" + text
		s.printIfUnprompted(text)
	}

	// The cluster may rely on this member if its binary has passed its trial (Accepted), or stays in place (DataOnly).
	mayCostQuorum := plan.Accepted || plan.DataOnly
	if mayCostQuorum && s.inCluster(plan) {
		const warning = "warning: this server is a member of a cluster, and put-back does not check quorum. " +
			"The other members stay as they are."
		paragraphs = append(paragraphs, warning)
		s.printIfUnprompted(warning)
	}

	return s.confirm(ctx, confirmation{
		required:     required,
		withYesIntro: "To confirm without a terminal",
		withYes:      s.putBackAgain("--yes"),
		consequences: paragraphs,
		question:     "Roll back? [y/N] ",
		ifDeclined:   "to roll back later:  " + s.putBackAgain(),
	})
}

// putBackEffect describes what the local rollback plan does to the server's binary and process.
func putBackEffect(plan *putback.Plan) string {
	from := term.Clean(plan.From)
	to := term.Clean(plan.To)
	path := term.Clean(plan.Program)
	running := plan.Server != 0

	if plan.DataOnly {
		text := to + " stays at " + path + "."
		if running {
			text += fmt.Sprintf(" Its process (%d) is killed, aborting its requests.", plan.Server)
		}
		return text
	}

	if running {
		return fmt.Sprintf("This kills %s (process %d), aborting its requests, and restores %s at %s.",
			from, plan.Server, to, path)
	}
	return fmt.Sprintf("This restores %s in place of %s at %s.", to, from, path)
}

// startedText describes whether the previous binary is running after a local rollback, and which process started it.
func startedText(p *putback.Plan, out putback.Outcome) string {
	to := term.Clean(p.To)

	// out.Server is the PID of the restored server, or 0 if no process was seen.
	if out.Server == 0 && out.Refused != "" {
		return to + ", which has exited"
	}
	if out.Server == 0 {
		return to + ", but it is not running yet; " + howToStartText(p)
	}
	who := startedByText(p, out)
	return fmt.Sprintf("%s, %s: %s", to, processText(out.Server), who)
}

// howToStartText asks the operator to start the server, by its supervisor or with its former command line if known.
func howToStartText(p *putback.Plan) string {
	switch {
	case p.Name != "": // the name of the supervisor
		return "start the server by " + term.Clean(p.Name)
	case len(p.Args()) > 0:
		return "start the server as it was:  " + term.Clean(shellquote.Join(p.Args()...))
	}
	return "start the server"
}

// startedByText describes which process has started the restored server.
func startedByText(p *putback.Plan, out putback.Outcome) string {
	switch out.Starter {
	case putback.Supervisor:
		if p.Name != "" { // the name of the supervisor
			return term.Clean(p.Name) + " has started it"
		}
		return "its supervisor has started it"
	case putback.Watchdog:
		return "the watchdog has started it"
	case putback.Parent: // the old process of a hand-over
		return "it never stopped"
	case putback.Command:
		return "this command has started it"
	}
	return ""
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
