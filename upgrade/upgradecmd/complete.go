package upgradecmd

import (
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

// completeMembers completes with the names of the members that may be meant, if a
// server says within a second which there are.
func (t *tree) completeMembers(include func(api.StatusMember) bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, word string) ([]string, cobra.ShellCompDirective) {
		parent := cmd.Context()
		if parent == nil {
			parent = context.Background()
		}
		ctx, cancel := context.WithTimeout(parent, time.Second)
		defer cancel()
		found := make(chan []string, 1)
		go func() { found <- t.members(ctx, cmd, word, include) }()
		select {
		case names := <-found:
			return names, cobra.ShellCompDirectiveNoFileComp
		case <-ctx.Done(): // a login of the host may not look
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
	}
}

func (t *tree) members(ctx context.Context, cmd *cobra.Command, word string, include func(api.StatusMember) bool) []string {
	o, err := t.options(cmd)
	if err != nil || len(o.endpoints) == 0 {
		return nil
	}
	config, err := t.clientConfig(ctx, o, Target{Endpoints: o.endpoints, Completing: true})
	if err != nil {
		return nil
	}
	config.Retries = -1
	c, err := httpapi.NewClient(config)
	if err != nil {
		return nil
	}
	s, err := c.Status(ctx)
	if err != nil {
		return nil
	}
	var names []string
	for _, m := range s.Members {
		if name := term.Clean(m.ID); name == m.ID && strings.HasPrefix(name, word) && include(m) {
			names = append(names, name+"\t"+term.Clean(m.Role+" "+m.Version))
		}
	}
	return names
}

// completeGroup completes the word after the group: a verb, which cobra adds, or an
// archive. A shell takes what comes with a filter for endings for one of them, so
// a word that may still become a verb gets the archives by name.
func completeGroup(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 || strings.ContainsAny(word, `/\`) {
		return cli.CompleteArchive(cmd, args, word)
	}
	var names []string
	files, err := os.ReadDir(".")
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	for _, f := range files {
		if name := f.Name(); strings.HasPrefix(name, word) && cli.IsArchiveName(name) && !f.IsDir() {
			names = append(names, name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
