package precheck

import (
	"context"
	"errors"
	"fmt"
	"runtime"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// newBinaryStarts checks that the binary to be installed starts and answers the probe.
func (p Machine) newBinaryStarts(ctx context.Context) finding {
	if p.Probe == nil {
		return notRun("the new binary is only probed during a run")
	}

	err := p.Probe(ctx)
	var mismatch *MismatchError
	switch {
	case errors.As(err, &mismatch):
		return fails("The binary in the archive does not match what the archive declares.", err.Error(),
			mismatch.fix(), "")
	case err != nil && p.RollbackDigest != "": // this run installs the previous binary instead of a release
		return fails("The previous binary does not start on this machine any more.", err.Error(),
			"Fix the error shown above, or install a release that starts.", "")
	case err != nil:
		return fails("The new binary does not start on this machine.", err.Error(),
			fmt.Sprintf("Fix the error shown above: its main has to begin with httpserver.New, "+
				"daemon.New or upgrade.Probe, and it has to be built for %s to match this machine (C library, "+
				"processor level). Then upgrade with the new archive.", p.Platform), "")
	}
	return passes("it started as a probe and answered")
}

// libraryVersion checks that the library of the probed binary is not too old.
func (p Machine) libraryVersion(context.Context) finding {
	if p.Library == nil {
		return finding{Result: omitted}
	}
	number, probed := p.Library()
	if !probed || !features.TooOld(number) {
		return finding{Result: omitted}
	}

	seen := "it was built with a leaderlast older than " + features.OldestLibrary
	goBack := "To go back that far, install a release built with " + features.OldestLibrary + " first."
	if p.rollsBack() {
		return fails("The rollback target's library is too old.", seen,
			goBack+" If the server is down, put-back restores the previous binary.", "")
	}
	return fails("The new binary's library is too old.", seen, "Build the release with a newer library. "+goBack, "")
}

// nextUpgrade checks that the new binary could itself be upgraded later, as far as its probe shows.
func (p Machine) nextUpgrade(ctx context.Context) finding {
	if p.DeadEnd != nil {
		if why := p.DeadEnd(ctx); why != "" {
			return fails("The new binary could not be upgraded again.", "it "+why,
				"Have the maintainer publish a corrected release. If the change is intended, skip this check.", "")
		}
	}
	return finding{Result: omitted}
}

// MismatchError is the error for a new binary whose answer to the probe does not match its archive.
type MismatchError struct {
	Err              error
	Answer           peerapi.Answer
	Product, Version string // as declared in the manifest
}

func (e *MismatchError) Error() string { return e.Err.Error() }
func (e *MismatchError) Unwrap() error { return e.Err }

// fix returns advice for the operator, depending on which property of the binary is wrong.
func (e *MismatchError) fix() string {
	const again = " Then upgrade with the new archive."
	switch {
	case e.Answer.Product != e.Product:
		return fmt.Sprintf("Pack the binary of %s, or set that product in the Identity that it passes to upgrade.Probe.", e.Product) + again
	case e.Version != "" && !version.Same(e.Answer.Version, e.Version):
		return fmt.Sprintf("Build it as version %s (-ldflags, if its version is a variable), or pack it with its "+
			"actual version: upgrade pack --version %s.", e.Version, sysinfo.ShellLine(e.Answer.Version)) + again
	case e.Answer.OS != runtime.GOOS || e.Answer.Arch != runtime.GOARCH:
		return fmt.Sprintf("Put a binary built for that platform under bin/%s/%s.", runtime.GOOS, runtime.GOARCH) + again
	}
	return "First install an intermediate release that is compatible with both the running binary and the new one."
}
