package peer

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// RequireAnswer returns a refusal unless every other member of v responds, supports the format of the record, has a
// library that is recent enough, and has need bytes free for an archive. Callers check this before they write to the
// record.
func (o *Others) RequireAnswer(ctx context.Context, v decide.View, need int64) error {
	if v.Standalone() || v.Fleet { // a fleet continues without unreachable members
		return nil
	}
	if !o.HasClient() {
		return noClient()
	}

	answers := o.reports(ctx, v.Members)
	var down, tooOld, forbidding []string
	var cause error // of the last failed request
	for _, a := range answers {
		id := string(a.member.ID)
		switch {
		case refusedAs(a.err, api.NotFound):
			// Its binary lacks this library.
			tooOld = append(tooOld, id)
			cause = fmt.Errorf("%w below %s", a.err, o.client.Path)
		case refusedAs(a.err, api.Forbidden):
			forbidding = append(forbidding, id)
			cause = a.err
		case a.err != nil:
			down = append(down, id)
			cause = a.err
			if readable := o.client.LastFailure(a.member); readable != "" {
				cause = errors.New(readable)
			}
		case !slices.Contains(a.report.Reads, runstate.Format):
			tooOld = append(tooOld, id)
		}
	}
	slices.Sort(down)
	slices.Sort(forbidding)
	slices.Sort(tooOld)

	switch {
	case len(down) > 0:
		return &api.Refusal{
			Kind: api.NotReady, Reason: reasons.MemberUnhealthy, Member: down[0], Err: cause,
			Message: strings.Join(down, " ") + " does not answer; a run begins only when all members do",
			Remedy:  "bring it back, or remove it from the cluster" + decide.OrWithout("try again with", down...),
		}
	case len(forbidding) > 0:
		return &api.Refusal{
			Kind: api.NotReady, Reason: reasons.PeerForbidden, Member: forbidding[0], Err: cause,
			Message: strings.Join(forbidding, " ") + " rejects the credentials of " + o.self,
			Remedy:  "make sure that the credentials of Config.PeerClient have the permission \"peer\" on all members",
		}
	case len(tooOld) > 0:
		return &api.Refusal{
			Kind: api.NotReady, Reason: reasons.RecordFormat, Member: tooOld[0], Err: cause,
			Message: fmt.Sprintf("%s does not read records of format %d, which are written here",
				strings.Join(tooOld, " "), runstate.Format),
			Remedy: "upgrade it to this release manually first: the first release that " +
				"supports upgrades, or a new record format, must be rolled out manually",
		}
	}

	for _, a := range answers {
		if features.TooOld(features.LibraryOf(a.report.Features...)) {
			return decide.RefuseOlderMember(a.report.Member, a.report.Version)
		}
	}
	return requireSpace(answers, need)
}

// RequireReports returns the reports of the other members, for a rolling restart. It returns a refusal if a member does
// not answer.
func (o *Others) RequireReports(ctx context.Context, v *decide.View) (reports []peerapi.Report, err error) {
	// Only a cluster of several members needs a client. A fleet uses its shared database instead.
	if !v.Standalone() && !v.Fleet && !o.HasClient() {
		return nil, noClient()
	}

	// In a fleet, o.reports omits a member that has no report, so that member causes no refusal.
	for _, a := range o.reports(ctx, v.Members) {
		id := string(a.member.ID)
		var invalid x509.CertificateInvalidError
		switch {
		case a.err == nil:
			reports = append(reports, a.report)
		case refusedAs(a.err, api.NotFound): // the member lacks the library, so its report lists no features
			reports = append(reports, peerapi.Report{Member: id, Version: "an unknown version"})
		case a.member.Healthy && errors.As(a.err, &invalid) && invalid.Reason == x509.Expired:
			// The member is still in the cluster, and only its certificate has expired. Do not refuse the restart,
			// which may load a renewed one.
		default:
			return nil, &api.Refusal{Kind: api.NotReady, Reason: reasons.MemberUnhealthy, Member: id, Err: a.err,
				Message: id + " does not answer; a restart or drain begins only when all members do",
				Remedy:  "start or restart it manually, or remove it from the cluster"}
		}
	}
	return reports, nil
}

// RequireSpace returns a refusal if another member of v reports less than need bytes free. A member that reports no
// value passes, and checks its own disk later.
func (o *Others) RequireSpace(ctx context.Context, v *decide.View, need int64) error {
	if v.Standalone() || !o.HasClient() {
		return nil
	}
	return requireSpace(o.reports(ctx, v.Members), need)
}

// requireSpace returns a refusal that lists the members in answers that cannot store need bytes, or nil if there are
// none.
func requireSpace(answers []answer, need int64) error {
	var lacking []string
	first := ""
	for _, a := range answers {
		space := a.report.Room
		if a.err != nil || space == nil || space.Most >= need {
			continue
		}
		first = cmp.Or(first, string(a.member.ID))
		lacking = append(lacking, fmt.Sprintf("%s can store %s (%s free there, less a reserve for the server)",
			a.member.ID, humanize.Bytes(space.Most), humanize.Bytes(space.Free)))
	}
	if len(lacking) == 0 {
		return nil
	}
	return &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Member: first,
		Message: fmt.Sprintf("the archive needs %s on every member, and %s; nothing was kept",
			humanize.Bytes(need), strings.Join(lacking, ", ")),
		Remedy: "free space there, or remove unneeded files from the archive; then send it again"}
}
