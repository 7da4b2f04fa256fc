package guard

import (
	"os"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A Preview is what Boot will find, as far as the databases depend on it. They have to be prepared on the first line of
// main, because an application may open them before Boot.
type Preview struct {
	Program      string // path of the binary
	Journal      journal.Journal
	UpgradedFrom string // as in Started
	PutBackFrom  string // as in Started
}

// PreviewBoot returns the Preview of this process, and changes nothing. It reports false unless this is a start of the
// server, and its journal lists databases. Errors are left for Boot to report.
func PreviewBoot(id Identity) (Preview, bool) {
	_, state, _ := guardedStart(os.Args)
	if len(state.Databases.Paths) == 0 || !state.Databases.OfServer(os.Args) {
		return Preview{}, false
	}

	program, err := binfile.Find()
	if err != nil {
		return Preview{}, false
	}
	defer program.Close()

	const unfit = false // Boot performs the self-check
	found, err := Complete(&Started{Program: program}).Look(state, unfit)
	if err != nil {
		return Preview{}, false
	}

	preview := Preview{Program: program.Path, Journal: state}
	switch {
	case found.Recovery() == journal.StartRolledBack:
		preview.PutBackFrom = state.NewVersion
	case found.Runs == swap.NewBinary && state.Phase == journal.PhaseReturning:
		return Preview{}, false // this start only completes the rollback
	case found.Runs == swap.NewBinary: // only an unconfirmed binary is looked at
		preview.UpgradedFrom = state.OldVersion
	case state.Tell != nil && state.Tell.To == id.Version:
		preview.PutBackFrom = state.Tell.From
	}
	return preview, true
}
