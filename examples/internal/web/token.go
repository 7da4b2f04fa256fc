package web

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
)

// maxTTL is the longest lifetime of a token.
const maxTTL = 30 * 24 * time.Hour

// TokenCommand returns the "token" command, which prints a token for use on another machine. It reads the server's data
// directory dir. variable is the environment variable that sets dir, for help and error messages.
func TokenCommand(dir, variable string) *cobra.Command {
	ttl := 24 * time.Hour
	name := DefaultUser
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Print a token with which commands on another machine log in",
		Long: `Print a token with which commands on another machine log in: keep it in a file
there, and name that with --token-file. Give this command on the machine of the
server, as its user; ` + variable + ` names its data directory.`,
		Example: "  (umask 077; " + filepath.Base(os.Args[0]) + " token > admin.token)",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			token, err := issueToken(dir, variable, name, ttl)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), token)
			return err
		},
	}

	cmd.Flags().DurationVar(&ttl, "ttl", ttl, "time for which it holds")
	cmd.Flags().StringVar(&name, "user", name, "whom it stands for")
	return cmd
}

// issueToken returns a token for user, signed with the key in dir. variable is the environment variable that sets dir.
func issueToken(dir, variable, user string, ttl time.Duration) (string, error) {
	if ttl < time.Second || ttl > maxTTL {
		return "", UsageError(fmt.Errorf("--ttl %v: give a time from 1s to %v", ttl, maxTTL))
	}

	// Open would create a new key, which no server knows.
	if _, err := os.Stat(filepath.Join(dir, "token.key")); err != nil {
		return "", fmt.Errorf("no server has served from %s: %w; name its data directory in the environment (%s)",
			dir, err, variable)
	}
	accounts, err := Open(dir)
	if err != nil {
		return "", err
	}

	if _, known := accounts.users[user]; !known {
		return "", UsageError(fmt.Errorf("--user: there is no user %q in %s", user, filepath.Join(dir, "users")))
	}
	return accounts.Token(user, ttl), nil
}
