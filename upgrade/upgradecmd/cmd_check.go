package upgradecmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

func (t *tree) check() *cobra.Command {
	cmd := leaf("check [FILE]", "Check whether an upgrade would be accepted",
		`Run the cluster and member checks for FILE, for the staged archive, or for any
upgrade. Only the signature, manifest and file list of FILE are sent, and
nothing is changed. Members with an older library are checked when the upgrade
starts. Exits 3 if a check fails, and 6 if the archive is not trusted.`)
	cmd.Flags().Bool("all", false, "also list passed checks, and every member if there are more than 20")
	cmd.ValidArgsFunction = cli.CompleteArchive
	cmd.RunE = t.verb(false, runCheck)
	return cmd
}

func runCheck(ctx context.Context, s *session, args []string) error {
	report, file, err := requestReport(ctx, s, args, "checking", client.Check)
	if err != nil {
		return err
	}
	s.document(report, func() []string {
		v := s.outView(0)
		if v.Plain || !s.out.TTY {
			return screen.CheckPlain(v, report)
		}
		return screen.CheckText(v, report, file, flagBool(s.cmd, "all"))
	})
	if !report.Ready {
		no := refusalOf(report.Checks)
		return &ExitError{Code: codeOfRefusal(no), Err: no}
	}
	return nil
}

// requestReport calls ask, which is client.Check or client.Plan, for the archive file in args, if there is one. It
// returns the report and the file's name, or "". doing is the progress text.
func requestReport[T any](ctx context.Context, s *session, args []string, doing string,
	ask func(client, context.Context, api.CheckOptions) (T, error)) (report T, file string, err error) {
	if len(args) > 1 {
		return report, "", usagef("one FILE at a time")
	}
	o := s.runOptions.ForCheck()
	s.onInterrupt("Nothing was changed.")
	var c client
	o.Probe = len(args) == 0
	if o.Probe {
		c, err = s.connect(ctx)
	} else {
		var f *archiveFile
		if f, c, _, err = s.openUpload(ctx, args[0]); err == nil {
			f.Close()
			o.Head, file = &f.Head, cli.FileWord(args[0])
		}
	}
	if err != nil {
		return report, file, err
	}
	s.reporter.Doing(doing)
	report, err = ask(c, ctx, o)
	return report, file, err
}

// refusalOf summarizes failed checks as a refusal. A rejected archive takes precedence over other failures, and gets
// the same reason code as it would when uploaded.
func refusalOf(checks []api.Check) *api.Refusal {
	no := &api.Refusal{Kind: api.NotReady, Reason: reasons.NotReady, Message: screen.NotReadyText(checks, false),
		Checks: screen.Problems(checks)}
	for _, c := range no.Checks {
		if c.Result != api.Fail || c.Severity != api.Blocker {
			continue
		}
		if reason := situation.ArchiveReason(c); reason != "" {
			no.Kind = api.RefuseArchive(&archive.Error{Reason: reason}).Kind
			no.Reason = reason
			no.Remedy = c.Fix.Text
			break
		}
		if no.Remedy == "" {
			no.Remedy = strings.TrimSpace(c.Fix.Text + " " + c.Fix.Command)
		}
	}
	return no
}
