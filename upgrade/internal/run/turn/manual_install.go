package turn

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkManualInstall detects whether the installed binary was replaced manually since Prepare. If so, it returns a step
// that fails the turn, or that begins it again if the file is the binary of this run. Otherwise it returns the zero
// step.
func (t *Turn) checkManualInstall(ctx context.Context, v *decide.View) decide.Step {
	if !t.Binaries.ChangedSincePrepare() {
		return decide.Step{}
	}

	own := *v.Run.Turn(t.Self)
	if t.Binaries.Installed(ctx, archive.Digest(own.Digest)) {
		t.Undrain()
		return v.RetryTurn(own, "the binary of this run was installed manually")
	}
	return t.failForManualInstall(v, own)
}

// failForManualInstall returns the step that fails the turn own because the installed binary was replaced or removed
// externally.
func (t *Turn) failForManualInstall(v *decide.View, own tracking.Turn) decide.Step {
	text := fmt.Sprintf("still runs %s, and %s was replaced or removed externally during this run; "+
		"the file on disk stays, and the next start runs it", v.Local.Version, t.Started.Program.Path)
	return v.FailTurn(own, reasons.WrongDigest, text)
}
