package peer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// renewBefore returns how long before its expiry c should have been renewed.
func renewBefore(c Certificate) time.Duration { return certfile.RenewBefore(c.Lifetime()) }

// overdue reports whether c is known, and should have been renewed by now.
func (c Certificate) overdue() bool { return !c.Until.IsZero() && time.Until(c.Until) < renewBefore(c) }

// overdueMaxAge is how long the status relies on a certificate that was overdue.
const overdueMaxAge = 2 * time.Second

// DueCertificates starts inspecting the TLS certificates of the healthy members, including this one. The returned
// function waits for the result, which maps each member's ID to its expiry if renewal is overdue, and otherwise to nil.
// Certificates are cached for a minute, and overdue ones for only a moment, so that their renewal shows.
func (o *Others) DueCertificates(ctx context.Context, members []cluster.Member) func() map[string]*time.Time {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	due := make([]*time.Time, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		if !m.Healthy {
			continue
		}
		all.Go(func() {
			cert, err := o.client.Certificate(ctx, m, time.Minute)
			if err == nil && cert.overdue() {
				cert, err = o.client.Certificate(ctx, m, overdueMaxAge)
			}
			if err == nil && cert.overdue() {
				due[i] = &cert.Until
			}
		})
	}

	return sync.OnceValue(func() map[string]*time.Time {
		defer cancel()
		all.Wait()
		found := map[string]*time.Time{}
		for i, m := range members {
			found[string(m.ID)] = due[i]
		}
		return found
	})
}

// CheckCertificates checks the TLS certificates of members, including this one, for an upgrade whose duration is at
// most run. A certificate that is overdue for renewal is a warning. If it also expires within run, it blocks the
// upgrade, because a restarted member could not rejoin. So does another member's certificate that this one rejects.
func (o *Others) CheckCertificates(ctx context.Context, members []cluster.Member, run time.Duration) []api.Check {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	checks := make([]api.Check, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() {
			if c, err := o.client.Certificate(ctx, m, 0); err == nil && !c.Until.IsZero() {
				checks[i] = o.certificateCheck(string(m.ID), c, run, time.Now())
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(checks, func(k api.Check) bool { return k.ID == "" })
}

// RefuseIfCutOff returns a refusal if one of the members that restart could not connect to another one afterwards,
// because that presents a certificate which is rejected. Open connections hide this, since only a handshake verifies a
// certificate. A member may restart despite its own certificate, as it then loads another.
func (o *Others) RefuseIfCutOff(ctx context.Context, members []cluster.Member, restarts func(id string) bool) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	rejections := make([]error, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		// An inspection closes the pooled connections, over which a member that restarts alone may still be reached.
		anotherRestarts := func(other cluster.Member) bool { return other.ID != m.ID && restarts(string(other.ID)) }
		if !slices.ContainsFunc(members, anotherRestarts) {
			continue
		}
		all.Go(func() {
			c, _ := o.client.Certificate(ctx, m, 0) // other checks report a member that does not answer

			// The others may trust a CA that this member does not, but none accepts an expired certificate.
			if string(m.ID) != o.self || c.Until.Before(time.Now()) {
				rejections[i] = c.rejected
			}
		})
	}
	all.Wait()

	for i, rejection := range rejections {
		if rejection != nil {
			return refuseRejectedCertificate(string(members[i].ID), rejection)
		}
	}
	return nil
}

// refuseRejectedCertificate returns the refusal to restart other members while member presents a rejected certificate.
func refuseRejectedCertificate(member string, rejection error) *api.Refusal {
	return &api.Refusal{
		Kind:   api.NotReady,
		Reason: reasons.PrerequisiteFailed,
		Member: member,
		Message: "a member that restarts could not connect to " + member + ", whose certificate in use is rejected: " +
			rejection.Error(),
		Remedy: "renew it; if " + member + " reads its files only at its start, restart it first, alone or through " +
			"its supervisor; or use --skip-check " + api.CheckCertificate,
	}
}

// certificateCheck checks that the certificate c of member is trusted, is not overdue for renewal, and lasts through a
// run that may take as long as runTime.
func (o *Others) certificateCheck(member string, c Certificate, runTime time.Duration, now time.Time) api.Check {
	check := api.Check{
		ID:        api.CheckCertificate,
		Member:    member,
		Severity:  api.Warning,
		Skippable: true,
		Result:    api.Pass,
		At:        now,
		Title:     "The certificate in use is valid until " + c.Until.UTC().Format(minuteLayout) + ".",
		Why:       "clients and other members reject a server whose certificate has expired",
	}

	left := c.Until.Sub(now)
	overdue := left < renewBefore(c)

	// The check reports only the worst problem, so the cases are in order of severity.
	switch {
	case overdue && left < runTime: // c may expire before the run is over
		failOverdue(&check, c, left, runTime)
	case c.rejected != nil: // this member does not trust c
		o.failUntrusted(&check, c)
	case overdue: // c outlasts the run, so this is only a warning
		failOverdue(&check, c, left, runTime)
	}
	return check
}

// failUntrusted makes check report that this member rejects the certificate c.
func (o *Others) failUntrusted(check *api.Check, c Certificate) {
	member := check.Member
	check.Result = api.Fail
	check.Title = "The certificate of " + member + " is not trusted by " + o.self + "."
	check.Seen = c.rejected.Error()
	check.Why = "members cannot open new connections to a server whose certificate they reject"
	check.Fix = api.Fix{
		Where: member,
		Text:  "replace the certificate, or add its CA to the CA certificate file of every member",
	}

	// Our own certificate only warns: the others may trust a CA that this member does not.
	if member != o.self {
		check.Severity = api.Blocker
	}
}

// failOverdue makes check report that the certificate c is overdue for renewal. left is the time until c expires, and
// runTime is the longest that the run may take.
func failOverdue(check *api.Check, c Certificate, left, runTime time.Duration) {
	member := check.Member
	check.Result = api.Fail
	check.Seen = "valid until " + c.Until.UTC().Format(minuteLayout)
	check.Fix = api.Fix{
		Where: member,
		Text: "renew " + cmp.Or(c.subject, "it") +
			", and run restart if the server reads its certificate only at its start",
	}

	switch {
	case left <= 0:
		check.Severity = api.Blocker
		check.Title = "The certificate of " + member + " has expired."
	case left < runTime:
		check.Severity = api.Blocker
		check.Title = "The certificate of " + member + " may expire before the upgrade is over."
		check.Seen += "; the upgrade may take up to " + humanize.Span(runTime)
	default: // c outlasts the run, so it need not block the run
		check.Title = "The certificate of " + member + " expires soon."
	}
}
