package upgradecmd

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) repaired() *cobra.Command {
	cmd := leaf("repaired", "Declare a damaged member's replica repaired",
		`Clear the mark that a bad release has damaged this member's replica. Until then,
status reports the member, and no upgrade transfers leadership to it.

This command repairs nothing. First stop the member, move its replicated data
away, and let it rejoin the cluster, which sends it a fresh copy.

Run this on the member's machine, as the server's user or root, from the
server's binary. Any other copy requires --program.`)
	cmd.Flags().String("program", "", "path of the server's binary, when running another copy")
	cmd.RunE = t.verb(jsonLines, runRepaired)
	return cmd
}

// runRepaired implements the repaired command. It clears the mark on this machine that a faulty release has damaged the
// member's replicated data, once the operator has replaced that data.
func runRepaired(_ context.Context, s *session, args []string) error {
	if len(args) > 0 {
		return usagef("repaired takes no arguments: run it on the machine of the damaged member")
	}

	path, err := s.serverBinary()
	if err != nil {
		return err
	}

	// A file that is not executable is the wrong file. A missing binary is no obstacle, as the mark is a separate file.
	if info, err := os.Stat(path); err == nil {
		executable := info.Mode().IsRegular() && info.Mode()&0o111 != 0
		if !executable {
			return usagef("%s is not an executable file: --program names the server's binary", term.Clean(path))
		}
	}

	found, err := binfile.ClearDamage(binfile.Program{Path: path})
	if err != nil {
		return fmt.Errorf("the mark was not cleared: %w; run this command as the server's user or root", err)
	}

	text := "The replica of " + term.Clean(path) + " no longer counts as damaged."
	if !found {
		text = "Nothing changed: " + term.Clean(path) + " is not marked as damaged on this machine."
	}
	s.done("repaired", text, map[string]any{"program": path, "was_damaged": found})
	return nil
}
