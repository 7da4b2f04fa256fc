// Command raftserver is raftkvd, a small HTTP key-value store replicated with hashicorp/raft. It upgrades itself one
// member at a time, the leader last. upgrade.go connects it to the library. The files demo*.go add the subcommand
// "demo", which upgrades a whole cluster.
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
	spoilt  = "" // the faults.Kind of a faulty release, for tests and the demo
)

const product = "raftkvd"

func identity() upgrade.Identity { return upgrade.Identity{Product: product, Version: version} }

func main() {
	upgrade.Probe(identity()) // must come first: the previous binary may be probing this one's version

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	root := &cobra.Command{
		Use:          product,
		Short:        "A small replicated key-value store that upgrades itself",
		SilenceUsage: true,
	}
	root.SetErrPrefix("error:") // consistent with the upgrade commands
	root.SetFlagErrorFunc(upgradecmd.FlagError)
	root.AddCommand(
		serveCommand(),
		upgradeCommand(),
		membersCommand(),
		web.TokenCommand(dataDir(), "RAFTKVD_DATA"),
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

func upgradeCommand() *cobra.Command { return upgradecmd.New(commandConfig()) }

// commandConfig returns the configuration of "raftkvd upgrade" and "raftkvd members". They read the members' URLs and
// the credentials from a member's data directory.
func commandConfig() upgradecmd.Config {
	endpoints := web.Endpoints(dataDir())
	if endpoints == nil {
		endpoints = []string{"https://127.0.0.1:8092"}
	}

	return upgradecmd.Config{
		Product:   product,
		Endpoints: endpoints,
		EnvPrefix: "RAFTKVD_",
		Connect:   web.Connect(dataDir(), "RAFTKVD_DATA"),
	}
}

func dataDir() string { return web.DataDir("RAFTKVD_DATA", "raftkvd-data") }
