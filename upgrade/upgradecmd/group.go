package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"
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
   27  alarm        an unhealthy release, a held rollback, or jobs that were cut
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
