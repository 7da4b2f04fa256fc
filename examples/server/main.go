// Command server is kvd, a small HTTP key-value store that can replace its own binary while it serves. upgrade.go
// connects it to the library. The files demo*.go add the subcommand "demo", which shows a complete upgrade.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// Set by the linker.
var (
	version = "1.0.0-dev"
	format  = "1" // the data format that this version writes
	spoilt  = ""  // the faults.Kind of a faulty release, for tests and the demo
)

func identity() upgrade.Identity { return upgrade.Identity{Product: "kvd", Version: version} }

func main() {
	upgrade.Probe(identity()) // must come first: the previous binary may be probing this one's version

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	root := &cobra.Command{
		Use:          "kvd",
		Short:        "A small key-value store that upgrades itself",
		SilenceUsage: true,
	}
	root.SetErrPrefix("error:") // consistent with the upgrade commands
	root.SetFlagErrorFunc(upgradecmd.FlagError)
	root.AddCommand(
		serveCommand(),
		upgradeCommand(),
		web.TokenCommand(dataDir(), "KVD_DATA"),
		versionCommand(),
	)

	code := upgradecmd.Execute(ctx, root)
	stop() // os.Exit skips deferred calls
	os.Exit(code)
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprintln(cmd.OutOrStdout(), version) },
	}
}
