package precheck

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Restartable repeats the checks that the server can start again, just before it is stopped. It returns nil or an
// *api.Refusal.
func (p Machine) Restartable(ctx context.Context) error {
	var checks []api.Check
	for _, id := range []string{Enabled, Restarts, api.CheckNextStart} {
		if !slices.Contains(p.Skip, id) {
			checks = append(checks, p.RunOne(ctx, id))
		}
	}
	return Refuse(checks)
}

// nextStart checks, through the binary's capabilities and the Startable hook, that the server could start again. Without
// that hook, it checks whether the process has dropped privileges, which a start might need.
func (p Machine) nextStart(ctx context.Context) finding {
	// Lost capabilities do not block a rollback: it starts the previous binary, which has capabilities of its own.
	if f := p.keepsCapabilities(ctx); f.Result == api.Fail && !p.rollsBack() {
		return f
	}

	if p.Startable != nil {
		return p.askStartable(ctx)
	}
	return p.keepsPrivileges()
}

// askStartable calls the Startable hook, and returns the result of the check.
func (p Machine) askStartable(ctx context.Context) finding {
	calls := cmp.Or(p.StartableCalls, new(cutoff.Hook))
	err := calls.Call(ctx, cutoff.Startable, p.Startable)
	if err == nil {
		return passes("its Startable hook succeeded")
	}

	if p.startableTimedOut(ctx, err) {
		return p.nextStartOverdue(err.Error())
	}

	if isInvalidCertificate(err) {
		f := fails("The server would start with an invalid certificate.", err.Error(),
			"Replace the certificate or its CA file first: others would reject this server after its restart.", "")
		f.Warns = p.rollsBack()
		return f
	}

	running := cmp.Or(p.Version, "the running version")
	f := fails("The server could not start again.", err.Error(), "Fix this first: "+running+
		" objects, so it could not return if the next binary fails. The server keeps running meanwhile.", "")
	f.Objector = running

	// A rollback may need the previous settings, which this version rejects. Only an operator knows whether that is so.
	f.Warns = p.rollsBack() && p.Confirmed
	return f
}

// startableTimedOut reports whether err, the error of the Startable hook, counts as a timeout. It does if the hook hung
// and was abandoned. In a rollback, where a timeout is only a warning, so does any error after ctx has ended.
func (p Machine) startableTimedOut(ctx context.Context, err error) bool {
	expiredInRollback := ctx.Err() != nil && p.rollsBack()
	return expiredInRollback || errors.Is(err, cutoff.ErrAbandoned)
}

// isInvalidCertificate reports whether err comes from x509.Certificate.Verify, which does not keep a server from starting.
// A failed handshake does not count, since it concerns another server, which the start may need.
func isInvalidCertificate(err error) bool {
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return false
	}
	return errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.CertificateInvalidError)) ||
		errors.As(err, new(x509.HostnameError))
}

// nextStartOverdue returns the check result for a timeout of the Startable hook, with which the application tests
// whether it could start again. In a rollback it is only a warning, since the hook may hang because of the fault that
// is being rolled back.
func (p Machine) nextStartOverdue(seen string) finding {
	f := fails("The server has not reported in time whether it could start again.", seen,
		"Check what its Startable hook waits for: the next start may wait for the same.", "")
	f.Warns = p.rollsBack()
	return f
}

// restartEffects checks whether the restart method warns of side effects, and collects its advice for each.
func (p Machine) restartEffects(ctx context.Context) finding {
	if p.Method.Warnings == nil {
		return notRun("%s cannot determine this", p.Method.Name)
	}

	var seen, todo []string
	if p.SkipsDeferred {
		seen = append(seen, "the deferred calls of main do not run, so whatever they save is lost")
		todo = append(todo, "The application should call ListenAndServe or Run from main's goroutine, "+
			"or do its clean-up in a Stop hook.")
	}
	for _, err := range p.Method.Warnings(ctx) {
		seen = append(seen, err.Error())
		text := "Check whether that is a problem for this server."
		var fixable interface{ Fix() (text, command string) }
		if errors.As(err, &fixable) {
			text, _ = fixable.Fix()
		}
		todo = append(todo, text)
	}

	todo = slices.Compact(todo)
	if len(seen) == 0 && p.Method.Overlaps {
		return passes("%s reports none; the new process starts before the old one has saved anything at its exit",
			p.Method.Name)
	}
	if len(seen) == 0 {
		return passes("%s reports none", p.Method.Name)
	}
	return fails("The restart may have side effects.", strings.Join(seen, "; "), strings.Join(todo, " "), "")
}
