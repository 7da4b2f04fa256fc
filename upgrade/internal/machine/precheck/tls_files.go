package precheck

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// restartMethodAndTLSFiles checks the restart method, and that the next start would find usable TLS files.
func (p Machine) restartMethodAndTLSFiles(ctx context.Context) finding {
	filesErr := p.rereadTLSFiles(ctx)
	if filesErr != nil && !errors.Is(filesErr, certfile.ErrRejected) {
		return tlsFilesStopTheStart(filesErr)
	}

	// An invalid certificate does not block a rollback, so it must not hide a failure that does.
	method := p.restartMethod(ctx)
	if filesErr == nil || method.Result == api.Fail {
		return method
	}
	f := fails("The server would start with an invalid certificate.", filesErr.Error(),
		"Replace the certificate or its CA file first. The server keeps running meanwhile.", "")
	f.Warns = p.rollsBack()
	return f
}

// rereadTLSFiles returns the worst fault of the TLS files. It tries a few times, because a renewal may be under way.
func (p Machine) rereadTLSFiles(ctx context.Context) error {
	startedBySupervisor := cutoff.BeforeReboot(ctx) || (!p.Method.InPlace && !p.Method.Overlaps)
	excused := func(err error) bool { return startedBySupervisor && certfile.LacksDroppedPrivileges(err) }
	return retry(ctx, func() error { return p.Certificates.Reread(excused) })
}

// tlsFilesStopTheStart returns the finding for TLS files that cannot be loaded because of err.
func tlsFilesStopTheStart(err error) finding {
	todo := "Repair or restore that file."
	var fixable interface{ Fix() (text, command string) }
	if errors.As(err, &fixable) {
		todo, _ = fixable.Fix()
	}

	f := fails("The server could not start again.", "the next start would fail: "+err.Error(),
		todo+" Until then, neither the new binary nor the old one would start. The server keeps running.", "")
	f.Hopeless = true
	return f
}
