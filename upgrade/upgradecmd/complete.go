package upgradecmd

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// completeMembers returns a shell completion function for the IDs of the members that include accepts. It waits at most
// a second for the server.
func (t *tree) completeMembers(include func(api.StatusMember) bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, word string) ([]string, cobra.ShellCompDirective) {
		parent := cmp.Or(cmd.Context(), context.Background())
		ctx, cancel := context.WithTimeout(parent, time.Second)
		defer cancel()
		found := make(chan []string, 1)
		go func() { found <- t.memberCompletions(ctx, cmd, word, include) }()
		select {
		case names := <-found:
			return names, cobra.ShellCompDirectiveNoFileComp
		case <-ctx.Done(): // the application's login may ignore ctx
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
	}
}

// memberCompletions returns shell completions for the member IDs that start with word. It skips a member if include
// returns false for it. It returns nil on any error.
func (t *tree) memberCompletions(ctx context.Context, cmd *cobra.Command, word string,
	include func(api.StatusMember) bool) []string {
	o, err := t.options(cmd)
	if err != nil || len(o.endpoints) == 0 {
		return nil
	}
	config, err := t.clientConfig(ctx, o, Target{Endpoints: o.endpoints, Completing: true})
	if err != nil {
		return nil
	}
	config.Retries = -1 // no retries

	c, err := httpapi.NewClient(config)
	if err != nil {
		return nil
	}
	status, err := c.Status(ctx)
	if err != nil {
		return nil
	}

	var names []string
	for _, member := range status.Members {
		printable := term.Clean(member.ID) == member.ID
		if printable && strings.HasPrefix(member.ID, word) && include(member) {
			// The shell shows the text after the tab as a description.
			names = append(names, member.ID+"\t"+term.Clean(member.Role+" "+member.Version))
		}
	}
	return names
}

// completeGroup completes the first argument of the upgrade command with archive files; cobra adds the subcommands.
// With an extension filter, the shell would treat the subcommands as extensions. So if word could still become a
// subcommand, the archives are listed by name.
func completeGroup(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 || strings.ContainsAny(word, `/\`) {
		return cli.CompleteArchive(cmd, args, word)
	}

	files, err := os.ReadDir(".")
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var names []string
	for _, f := range files {
		if name := f.Name(); strings.HasPrefix(name, word) && cli.IsArchiveName(name) && !f.IsDir() {
			names = append(names, name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
