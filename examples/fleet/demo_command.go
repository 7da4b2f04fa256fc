package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// commands runs the subcommand on the command line, and returns the exit code.
func commands(self *httpserver.Server) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root := &cobra.Command{
		Use:          "shop",
		Long:         "A server over PostgreSQL that upgrades itself. Without a command it serves at SHOP_ADDR, from DATABASE_URL.",
		SilenceUsage: true,
	}
	root.SetErrPrefix("error:") // consistent with the upgrade commands
	root.SetFlagErrorFunc(upgradecmd.FlagError)
	root.AddCommand(demoCommand(), self.Command())
	return upgradecmd.Execute(ctx, root)
}

func demoCommand() *cobra.Command {
	d := &demo{Scene: show.Scene{Product: "shop", Module: "examples/fleet"}}
	cmd := d.NewCommand("Build two versions, run a fleet of the first, and let it upgrade itself to the second",
		"Builds two versions of this server from source, starts a PostgreSQL and a fleet of real processes on\n"+
			"loopback, and upgrades the fleet while clients keep placing orders. Meanwhile one server is killed\n"+
			"and one is added. The one that was killed comes back afterwards, and catches up automatically. Exits\n"+
			"0 only if everything went as promised. Needs Go, and the PostgreSQL binaries or --database.\n\n"+
			"With --waves or --break nobody is killed or added. With --break START the new version ends as soon as\n"+
			"it serves. With --break ERRORS it is ready, but answers every order with 500. In both cases, 0 means\n"+
			"that the canary has rolled back and no other member was changed.",
		d.tell)

	flags := cmd.Flags()
	flags.IntVar(&d.size, "members", 5, "servers at the beginning: 3 to 50")
	flags.StringVar(&d.waves, "waves", "", "upgrade in waves of these `SIZES`, such as 1,10%,50%")
	flags.StringVar(&d.broken, "break", "", "what is to go wrong: "+breakErrors+", "+breakStart)
	flags.BoolVar(&d.JSON, "json", false, "print the summary as one JSON object, and nothing else")
	flags.StringVar(&d.databaseURL, "database", "",
		"`URL` of a PostgreSQL to use, in which the demo makes a schema and drops it again")
	return cmd
}

// tell validates the flags, and returns the story that they select.
func (d *demo) tell() (show.Story, error) {
	if d.size < 3 || d.size > 50 {
		return show.Story{}, fmt.Errorf("--members %d: a demo has 3 to 50", d.size)
	}
	d.broken = strings.ToUpper(d.broken)
	if d.broken != "" && d.broken != breakStart && d.broken != breakErrors {
		return show.Story{}, fmt.Errorf("--break %s: use %s or %s", d.broken, breakErrors, breakStart)
	}

	steps := []show.Step{d.start, d.begin, d.disturb, d.finish, d.restartKilled, d.verify}
	if d.fixedMembership() {
		steps = []show.Step{d.start, d.supervise, d.roll, d.verify}
	}
	return show.Story{
		Setup:   []show.Step{d.openDatabase, d.build, d.sign},
		Steps:   steps,
		Stop:    d.stop,
		Summary: &d.sum,
		Print:   d.printSummary,
	}, nil
}
