package upgradecmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) check() *cobra.Command {
	cmd := leaf("check [FILE]", "Check whether an upgrade would be accepted",
		`Run the cluster and member checks for FILE, for the staged archive, or for any
upgrade. Only the signature, manifest and file list of FILE are sent, and
nothing is changed. Exits 3 if a check fails, and 6 if the archive is not
trusted.

A server with PRODUCT_NO_UPGRADE set takes no upgrades. Without FILE or a staged
archive, the command checks there whether "restart --installed" would work, and
briefly starts each member's installed file.`)
	cmd.Flags().Bool("all", false, "also list passed checks, and every member if there are more than 20")
	cmd.ValidArgsFunction = cli.CompleteArchive
	cmd.RunE = t.verb(jsonDocument, runCheck)
	return cmd
}

func runCheck(ctx context.Context, s *session, args []string) error {
	ask := func(c client, ctx context.Context, opts api.CheckOptions) (api.CheckReport, error) {
		return s.checkUpgradeOrRestart(ctx, c, opts)
	}
	report, next, err := requestReport(ctx, s, args, "checking", ask)
	if err != nil {
		return err
	}
	if report.Archive == nil {
		next.Run = nil
	}
	s.document(report, func() []string {
		v := s.outView(0)
		if v.Plain || !s.out.TTY {
			return screen.CheckPlain(v, report)
		}
		return screen.CheckText(v, report, next, flagBool(s.cmd, "all"))
	})
	if !report.Ready {
		refusal := refusalOf(report.Checks)
		return &ExitError{Code: codeOfRefusal(refusal), Err: refusal}
	}
	return nil
}

// checkUpgradeOrRestart returns the checks of the upgrade that opts describes. If the server is packaged and the
// request is about no upgrade in particular, it returns those of "restart --installed" instead.
func (s *session) checkUpgradeOrRestart(ctx context.Context, c client, opts api.CheckOptions) (api.CheckReport, error) {
	report, err := c.Check(ctx, opts)
	if err != nil || describesUpgrade(opts) || !hasFailed(report.Checks, situation.CheckUpgradesEnabled) {
		return report, err
	}

	status, err := c.Status(ctx)
	if err != nil {
		return report, err
	}
	isPackaged := slices.ContainsFunc(status.Members, func(m api.StatusMember) bool {
		return m.ID == status.ObservedBy && m.Packaged
	})
	if !isPackaged || situation.Staged(&status) {
		return report, nil
	}

	opts.Installed = true
	return c.Check(ctx, opts)
}

// describesUpgrade reports whether opts has an archive, or an option that a restart lacks.
func describesUpgrade(opts api.CheckOptions) bool {
	return opts.Head != nil || len(opts.Forget) > 0 || opts.Rollout != (tracking.Rollout{})
}

// requestReport calls ask, which requests a check or a plan, for the archive file in args, if there is one. It
// returns the report and the commands to suggest. doing is the progress text.
func requestReport[T any](ctx context.Context, s *session, args []string, doing string,
	ask func(client, context.Context, api.CheckOptions) (T, error)) (report T, next screen.Commands, err error) {
	if len(args) > 1 {
		return report, next, usagef("one FILE at a time")
	}
	s.onInterrupt("Nothing was changed.")

	var c client
	var before api.Status
	opts := s.runOptions.ForCheck()
	next.Again = []string{s.cmd.Name()}
	if len(args) == 0 {
		c, err = s.connect(ctx)
		if err != nil {
			return report, next, err
		}
		opts.Probe = true // the staged archive is used, so its binary can be started to query its version

		before, _ = c.Status(ctx) // ask reports why the server is unavailable
		next.Run = []string{"start"}
		if before.Status == string(tracking.Failed) {
			next.Run = []string{"retry"}
		}
	} else {
		var upload *archiveFile
		upload, c, before, err = s.openUpload(ctx, args[0], s.openHead)
		if err != nil {
			return report, next, err
		}
		upload.Close() // only its head is sent
		opts.Head = &upload.Head

		next.Run = []string{cli.FileWord(args[0])}
		next.Again = append(next.Again, next.Run...)
	}

	if err := refuseOldServer(&before); err != nil { // it would call itself ready
		return report, next, err
	}

	s.reporter.Doing(doing)
	report, err = ask(c, ctx, opts)
	return report, next, err
}

// refusalOf summarizes failed checks as a refusal. A rejected archive takes precedence over other failures, and gets
// the same reason code as it would when uploaded.
func refusalOf(checks []api.Check) *api.Refusal {
	refusal := &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reasons.NotReady,
		Message: screen.NotReadyText(checks),
		Checks:  screen.Problems(checks),
	}

	for _, check := range refusal.Checks {
		blocks := check.Result == api.Fail && check.Severity == api.Blocker
		if !blocks {
			continue
		}

		if rejectsArchive(check) {
			refusal.Kind = situation.RefuseArchive(&archive.Error{Reason: check.Reason}).Kind
			refusal.Reason = check.Reason
			refusal.Remedy = check.Fix.Text
			return refusal
		}
		if refusal.Remedy == "" { // the first fix wins
			refusal.Remedy = strings.TrimSpace(check.Fix.Text + " " + check.Fix.Command)
		}
	}
	return refusal
}

// rejectsArchive reports whether the failed check is about the archive itself, and gives the reason for rejecting it.
func rejectsArchive(check api.Check) bool {
	switch check.ID {
	case api.CheckSignature, api.CheckCounter, api.CheckExpiry, api.CheckContents:
		return check.Reason != ""
	}
	return false
}

// checkFirst runs the prerequisite checks for file, or for the staged archive if file is nil. It prints the result, and
// returns an error if the upgrade must not proceed.
func (s *session) checkFirst(ctx context.Context, c client, file *archiveFile) error {
	s.onInterrupt("Nothing was changed.")
	s.reporter.Doing("checking")

	// The options include the rollout settings, so that the server refuses invalid ones before the upload.
	opts := s.runOptions.ForCheck()
	if file == nil {
		opts.Probe = true // start the staged binary briefly, to query its version
	} else {
		opts.Head = &file.Head
		opts.Replace = file.replaces // the run of another staged archive, or ""
	}
	report, err := c.Check(ctx, opts)
	if err != nil {
		return err
	}

	if opts.Replace != "" && hasFailed(report.Checks, api.CheckIdle) {
		// The staged archive cannot be replaced, because its run has started meanwhile.
		return s.explainAlreadyStaged(ctx, c, &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged})
	}
	if !report.Ready {
		return s.reportNotReady(report.Checks, file)
	}

	// Nothing blocks the upgrade, but some warnings need the operator's consent.
	text, warnings := screen.ReadyText(report)
	s.done("checked", text, map[string]any{"warnings": warnings})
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
