package upgradecmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const groupHelp = `Upgrade a running server or cluster: check, upload and install the archive FILE,
and wait for the result. FILE is a path that contains a / or ends in .zip, .tgz
or .tar.gz; a URL, which this command downloads; or - for standard input.

` + outageHelp + `

Exit codes of all commands:
    0  ok           success; with FILE, the upgrade finished
    1  error        any error not listed below
    2  usage        invalid flags or arguments, or no terminal and no --yes
    3  refused      failed check, outdated plan or conflict; nothing changed
    4  failed       the upgrade failed; every member runs an intact binary
    5  needs-hands  the upgrade failed; a member needs manual intervention
    6  denied       not authenticated, not authorized, or untrusted archive
    7  unknown      no server was reachable; the upgrade may continue
    8  timeout      --timeout expired; the upgrade continues
    9  cancelled    the watched upgrade was cancelled
   27  alarm        the release is not healthy, or an alarm holds the rollback
  130  signal       interrupted by Ctrl-C; the upgrade continues
  143  signal       stopped by SIGTERM; the upgrade continues`

// group returns the parent command, which also implements "upgrade FILE".
func (t *tree) group() *cobra.Command {
	cmd := &cobra.Command{
		Use:   t.Name + " [FILE]",
		Short: "Upgrade a running server or cluster",
		Long:  groupHelp,
		Args:  cobra.ArbitraryArgs,

		SilenceErrors:              true,
		SilenceUsage:               true,
		SuggestionsMinimumDistance: 2,
		ValidArgsFunction:          completeGroup,
	}
	t.addFlags(cmd)
	addAll(cmd)

	runUpgrade := t.verb(jsonLines, upgradeFile)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			t.warnNoFile(cmd)
			return cmd.Help()
		}
		return runUpgrade(cmd, args)
	}

	// Report an invalid flag through a session, so that it is printed like any other usage error.
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		fail := func(context.Context, *session, []string) error { return usagef("%s", flagFault(err)) }
		return t.verb(jsonDocument, fail)(cmd, nil)
	})
	return cmd
}

// outageHelp explains --allow-outage in the help of the commands that accept it.
const outageHelp = `A cluster of two voters cannot accept writes while either member restarts, so
it requires --allow-outage.`

// unknownWord returns the usage error for an argument that is neither a subcommand nor an archive file.
func (s *session) unknownWord(word string) error {
	text := "unknown command " + term.Quote(word)
	if near := s.root.SuggestionsFor(word); len(near) > 0 {
		text += ", did you mean " + strings.Join(near, " or ") + "?"
	}
	return usagef("%s\nIf you meant a file:  %s",
		text, s.tree.hint(s.cmd, fileWord(word)))
}

// upgradeFile implements "upgrade FILE": it checks, uploads, starts and watches an upgrade, skipping the steps that are
// already done.
func upgradeFile(ctx context.Context, s *session, args []string) error {
	if !cli.IsArchiveName(args[0]) {
		return s.unknownWord(args[0])
	}
	if len(args) > 1 {
		return usagef("one FILE at a time, and flags go after it")
	}

	file, c, before, err := s.openUpload(ctx, args[0])
	if err != nil {
		return err
	}
	defer file.Close()

	// An earlier command may have uploaded this archive, or even started its upgrade.
	status := tracking.Status(before.Status)
	uploaded := before.Run != nil && before.Run.Archive == string(file.Digest) && !situation.Cancelling(&before)
	switch {
	case uploaded && status == tracking.Working:
		if err := s.checkRunning(&before); err != nil {
			return err
		}
		s.warnBegun(&before)
		s.done("running", "run "+term.ShortRun(before.Run.ID)+" of this archive is in progress; nothing is sent", nil)
		return (&watch{s: s, c: c, last: before}).toEnd(ctx)

	case situation.Installed(&before, string(file.Digest)):
		s.done("unchanged", "every member runs this archive; nothing is sent", map[string]any{"run": before.Run.ID})
		return s.reportPresentState(before)

	case uploaded && status == tracking.Staging:
		// Members are still fetching the archive, which would fail the check. Sending it again waits for them.
		if _, err := s.send(ctx, c, file, before); err != nil {
			return err
		}
		if err := s.checkFirst(ctx, c, nil); err != nil {
			return err
		}

	case uploaded && status == tracking.Staged:
		if err := s.checkFirst(ctx, c, nil); err != nil {
			return err
		}
		s.done("staged", "this archive is staged already; nothing is sent", nil)

	default:
		if err := s.confirmReplaceStaged(ctx, c, file, &before); err != nil {
			return err
		}
		if err := s.checkFirst(ctx, c, file); err != nil {
			return err
		}
		staged, err := s.send(ctx, c, file, before)
		if err != nil {
			return err
		}
		if staged.Stored { // a fleet has only stored the archive, so there is nothing to start
			return nil
		}
	}

	return s.startAndWatch(ctx, c)
}

// reportPresentState prints the status for a deploy that had nothing to do, and returns the error for its exit code.
func (s *session) reportPresentState(now api.Status) error {
	s.reporter.Doing("")
	s.setFinalStatus(now)
	s.printText(func(v term.View) []string { return screen.EndingText(v, &now) })
	if sit := situation.Of(&now, now.ObservedAt); sit.Severity == situation.Critical {
		return &ExitError{Code: codeOfState(sit.State), Err: unhealthy(sit.Headline)}
	}
	return alarmError(&now)
}

// checkFirst runs the prerequisite checks for file, or for the staged archive if file is nil. It prints the result, and
// returns an error if the upgrade must not proceed.
func (s *session) checkFirst(ctx context.Context, c client, file *archiveFile) error {
	s.onInterrupt("Nothing was changed.")
	s.reporter.Doing("checking")

	opts := s.runOptions.ForCheck() // a server that does not support the rollout refuses it before the upload
	if file == nil {
		opts.Probe = true
	} else {
		opts.Head = &file.Head
		opts.Replace = file.replaces
	}
	report, err := c.Check(ctx, opts)
	if err != nil {
		return err
	}

	if opts.Replace != "" && hasFailed(report.Checks, api.CheckIdle) {
		// The other run has started meanwhile, or the server is too old to replace an archive.
		return s.explainAlreadyStaged(ctx, c, &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged})
	}
	if !report.Ready {
		return s.reportNotReady(report.Checks, file)
	}

	// Nothing blocks the upgrade, but some warnings need the operator's consent.
	text, warnings := screen.ReadyText(report)
	s.done("checked", text, map[string]any{"warnings": warnings})
	if err := s.confirmOlder(ctx, report.Checks); err != nil {
		return err
	}
	return s.confirmNextStart(ctx, report.Checks)
}

// hasFailed reports whether the check id has failed in checks.
func hasFailed(checks []api.Check, id string) bool {
	return slices.ContainsFunc(checks, func(c api.Check) bool { return c.ID == id && c.Result == api.Fail })
}

// reportNotReady prints the checks that block the upgrade to file, or to the staged archive if file is nil, and returns
// the command's error.
func (s *session) reportNotReady(checks []api.Check, file *archiveFile) error {
	s.reporter.Doing("")
	refusal := refusalOf(checks)

	s.printText(func(v term.View) []string {
		lines := screen.ProblemLines(v, refusal.Checks)
		if len(lines) > 0 { // move the leading blank line to the end
			lines = append(lines[1:], "")
		}
		lines = append(lines, screen.NotReadyLines(v, checks)...)

		if file != nil {
			return append(lines, screen.AgainLine(v, refusal.Checks, fileWord(file.name)))
		}
		return append(lines, "The archive stays staged. "+screen.AgainLine(v, refusal.Checks, "start"))
	})
	return &ExitError{Code: codeOfRefusal(refusal), Err: refusal}
}

// startAndWatch starts the upgrade to the staged release, and watches it until it ends.
func (s *session) startAndWatch(ctx context.Context, c client) error {
	before, err := c.Status(ctx)
	if err != nil {
		return err
	}
	if before.Run != nil && before.Status == string(tracking.Staged) {
		return s.startStaged(ctx, c, before)
	}

	// Starting a failed run retries it. A finished one stays as it is, so there is nothing to watch.
	if situation.Ended(&before) {
		if err := s.requestStart(ctx, c, &before); err != nil {
			return err
		}
		if before.Status == string(tracking.Finished) {
			s.reportExistingRun(&before)
			s.setFinalStatus(before)
			return alarmError(&before)
		}
	}

	// Nothing is staged, or another operation is in progress. Let the server decide whether to start.
	if err := s.requestStart(ctx, c, &before); err != nil {
		return err
	}
	if before.Status == string(tracking.Working) {
		s.warnBegun(&before)
	}
	w := &watch{s: s, c: c, last: before, acted: s.reportStarted}
	return w.toEnd(ctx)
}

// startStaged starts the run that is staged in before, and watches it until it ends.
func (s *session) startStaged(ctx context.Context, c client, before api.Status) error {
	w := &watch{s: s, c: c, last: before, seq: before.Transcript.Total}

	// Start only once the watch is connected, so that it misses no event.
	w.act = func(ctx context.Context, now api.Status) error {
		var err error
		if now.Status == string(tracking.Staged) {
			err = s.requestStart(ctx, c, &now)
		} else { // another caller was first, or the response to an earlier attempt was lost
			err = s.checkRunning(&now)
		}
		if err != nil {
			return err
		}

		s.onInterrupt("The upgrade continues.", "Watch it:  "+s.tree.hint(s.cmd, "status", "--watch"))
		w.acted = s.reportStarted
		return nil
	}
	return w.toEnd(ctx)
}

// requestStart asks the server to start the upgrade to the staged release. If the server refuses and the release
// stays staged, the error is a *notStarted, so that the output mentions that.
func (s *session) requestStart(ctx context.Context, c client, before *api.Status) error {
	if err := s.checkRunning(before); err != nil {
		return err
	}
	wasStaged := before.Status == string(tracking.Staged)
	if wasStaged {
		s.warnNoPause(before)
	}

	s.onInterrupt("Whether it was started is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("starting")
	_, err := c.Run(ctx, s.runOptions.ForStart())
	if refusal := asRefusal(err); refusal != nil && wasStaged && staysStaged(refusal.Kind) {
		return &notStarted{refusal}
	}
	return err
}

// A notStarted is a refusal to start the staged release. Its message has to mention that the archive stays staged,
// since the same command may have uploaded it.
type notStarted struct{ *api.Refusal }

func (e *notStarted) Unwrap() error { return e.Refusal }

// next returns the advice after a refused start: to start again after a fix or, if the new binary itself cannot start,
// to use another release.
func (e *notStarted) next(hint func(...string) string) string {
	if hasFailed(e.Checks, "new-program-starts") {
		return "with a fixed release:  " + hint("FILE")
	}
	return "after the fix:  " + hint("start")
}

// staysStaged reports whether the archive is certainly still staged after a start was refused with the kind k. For
// other kinds, another caller has changed the state, or it is unknown.
func staysStaged(k api.Kind) bool {
	switch k {
	case api.NotFound, api.Conflict, api.Unavailable:
		return false
	}
	return true
}

// reportStarted prints that the run in the status now has started.
func (s *session) reportStarted(now api.Status) {
	s.reportRun(cmp.Or(now.Run, &api.StatusRun{}), nil, &now)
}
