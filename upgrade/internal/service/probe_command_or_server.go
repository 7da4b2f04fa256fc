package service

import (
	"context"
	"os"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// Begin does the work of the first line of main. If this process was started as a probe, a watchdog or an operator's
// command, it performs that role and does not return.
func (c *Config) Begin() {
	guard.AnswerProbe(guard.Identity(c.identity()), c.probeSettings, compat.BinaryFeatures()...)
	upgrade.Probe(c.identity())
	if len(os.Args) > 1 && os.Args[1] == "upgrade" {
		os.Exit(upgradecmd.Execute(context.Background(), c.rootCommand())) // the commands handle signals themselves
	}
}
