package precheck

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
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
// that hook, it warns if the process has dropped privileges, which a start might need.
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

// keepsPrivileges stands in for a missing Startable hook. It warns if the new binary would inherit the privileges of
// this process, and some were dropped since its start.
func (p Machine) keepsPrivileges() finding {
	dropped := ""
	inheritsPrivileges := p.Method.InPlace || p.Method.Overlaps // otherwise the supervisor restarts the server
	if p.Privileges != nil && inheritsPrivileges {
		dropped = droppedPrivileges(p.Privileges, startup.CurrentPrivileges())
	}
	if dropped == "" {
		return notRun("the server has no Startable hook to check whether its settings would load")
	}

	then := "The supervisor then has to start the server again, with the privileges of its first start."
	switch {
	case p.Method.Overlaps:
		then = "This process then keeps serving."
	case p.Method.Alone != nil && p.Method.Alone():
		then = "Nothing would restart the server then: you would have to start it manually."
	}

	f := fails("The server has dropped privileges since its start, and the new binary starts without them.", dropped,
		"If a start needs those privileges, to read a key for example, the new binary fails, "+
			"and so would the old one. "+then+" Continue only if a start works without them.", "")
	f.Warns = true
	return f
}

// askStartable calls the Startable hook, and returns the result of the check.
func (p Machine) askStartable(ctx context.Context) finding {
	calls := cmp.Or(p.StartableCalls, new(cutoff.Hook))
	err := calls.Call(ctx, cutoff.Startable, p.Startable)
	if err == nil {
		return passes("its Startable hook succeeded")
	}

	// A hook that hangs, and was abandoned, counts as a timeout. In a rollback, where a timeout is only a warning, any
	// error after ctx has ended counts as one too.
	expiredInRollback := ctx.Err() != nil && p.rollsBack()
	if expiredInRollback || errors.Is(err, cutoff.ErrAbandoned) {
		return p.nextStartOverdue(err.Error())
	}

	if isInvalidCertificate(err) {
		f := fails("The server would start with an invalid certificate.", err.Error(),
			"Replace the certificate or its CA file first: others would reject this server after its restart.", "")
		f.Warns = p.rollsBack()
		return f
	}
	return fails("The server could not start again.", err.Error(),
		"Fix this first: neither the new binary nor the old one would start. The server keeps running meanwhile.", "")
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

// droppedPrivileges describes how the process's privileges differ between was and now. It returns "" if they do not.
func droppedPrivileges(was, now *startup.Privileges) string {
	var changes []string
	if was.UID != now.UID || was.GID != now.GID {
		changes = append(changes, fmt.Sprintf("started as %s:%s, runs as %s:%s",
			sysinfo.UserName(was.UID), sysinfo.GroupName(was.GID), sysinfo.UserName(now.UID), sysinfo.GroupName(now.GID)))
	}

	left := slices.DeleteFunc(slices.Clone(was.Groups), func(gid int) bool { return slices.Contains(now.Groups, gid) })
	if len(left) > 0 {
		changes = append(changes, fmt.Sprintf("has left the groups %v", left))
	}

	if was.Bounding != now.Bounding || was.Ambient != now.Ambient {
		changes = append(changes, "has dropped capabilities that an exec does not restore")
	}
	if was.Seccomp != now.Seccomp {
		changes = append(changes, "has installed a seccomp filter")
	}
	return strings.Join(changes, "; ")
}

// restartEffects checks whether the restart method warns of side effects, and collects its advice for each.
func (p Machine) restartEffects(ctx context.Context) finding {
	if p.Method.Warnings == nil {
		return notRun("%s cannot determine this", p.Method.Name)
	}

	var seen, todo []string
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
	if len(seen) == 0 {
		return passes("%s reports none", p.Method.Name)
	}
	return fails("The restart may have side effects.", strings.Join(seen, "; "), strings.Join(todo, " "), "")
}
