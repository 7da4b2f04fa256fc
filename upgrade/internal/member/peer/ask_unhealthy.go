package peer

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// ProbeUnhealthy directly queries the members that the cluster considers unhealthy, because it may not have noticed
// their recovery yet. It marks a member as healthy in v if countsAsHealthy accepts its answer. It returns the IDs of
// the members whose answers were not accepted. ownReport returns this member's report.
//
// The result is for status messages, and for deciding whether a run may start. The gates of a run use only the
// cluster's view.
func (o *Others) ProbeUnhealthy(ctx context.Context, v *decide.View,
	ownReport func(context.Context) (peerapi.Report, error),
	countsAsHealthy func(peerapi.Report) bool) (notAccepted []string) {
	if !slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return !m.Healthy }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answers := o.askUnhealthy(ctx, v, ownReport) // in the order of v.Members

	// Copy the members and reports before changing them, because other views may share them.
	v.Members = slices.Clone(v.Members)
	v.Reports = maps.Clone(v.Reports)
	noteLibraries(v, answers)

	for i, answer := range answers {
		if answer.Member == "" || answer.Stopping { // there is no answer, or the member is about to go down
			continue
		}

		if answer.OnTrial {
			noteTrialInView(v, answer)
		}
		if !countsAsHealthy(answer) {
			notAccepted = append(notAccepted, answer.Member)
			continue
		}

		v.Members[i].Healthy = true
		noteBinariesInView(v, answer)
	}
	return notAccepted
}

// noteTrialInView marks the member that gave answer as on trial in v. A member that is cut off from the cluster cannot
// write that to the record.
func noteTrialInView(v *decide.View, answer peerapi.Report) {
	report := v.Reports[answer.Member]
	report.Boot = answer.Boot
	report.OnTrial = answer.Boot
	v.Reports[answer.Member] = report
}

// noteBinariesInView updates a member's report in v with the binaries that its answer names.
func noteBinariesInView(v *decide.View, answer peerapi.Report) {
	report := v.Reports[answer.Member]
	report.Version = answer.Version
	report.Program = answer.Program
	report.Previous = answer.Previous
	report.Revoked = answer.Revoked
	v.Reports[answer.Member] = report
}

// askUnhealthy fetches the reports of the unhealthy members of v concurrently. The result is in the order of v.Members,
// with a zero report for each member that was not asked or has not answered. askSelf returns this member's report.
func (o *Others) askUnhealthy(ctx context.Context, v *decide.View,
	askSelf func(context.Context) (peerapi.Report, error)) []peerapi.Report {
	reports := make([]peerapi.Report, len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		if m.Healthy || restarting(v.Run.Turn(string(m.ID))) { // a request to a restarting member could block
			continue
		}

		ask := askSelf
		if string(m.ID) != o.self {
			if !o.HasClient() {
				continue
			}
			ask = func(ctx context.Context) (peerapi.Report, error) { return o.client.Report(ctx, m) }
		}
		all.Go(func() {
			if report, err := ask(ctx); err == nil {
				reports[i] = report
			}
		})
	}
	all.Wait()
	return reports
}

// restarting reports whether the member with the turn t is restarting or about to. Such a member is not queried,
// because the request could block until it is back. t may be nil.
func restarting(t *tracking.Turn) bool {
	return t != nil && (t.State == tracking.Prepared || t.State == tracking.Restarting)
}

// IsReady reports whether the member is ready to serve. It is a predicate for ProbeUnhealthy.
func IsReady(r peerapi.Report) bool { return r.Ready }

// IsNotReady reports whether the member is not ready. It is the predicate for ProbeUnhealthy in the checks before a
// run, where readiness has a separate check that may be skipped.
func IsNotReady(r peerapi.Report) bool { return !r.Ready }

// UnseenFor is how long the cluster may take to notice that a member has recovered. Raft retries after at most ten
// seconds.
const UnseenFor = 12 * time.Second

// DescribeUnseen returns a message and a remedy for members that respond to direct requests, although the cluster
// cannot reach them. These replace the usual text that a member does not answer.
func DescribeUnseen(v *decide.View, unseen []string) (text, remedy string) {
	if i := slices.IndexFunc(unseen, v.OnTrial); i >= 0 {
		return unseen[i] + " is still on trial, and its new binary has not rejoined the cluster",
			"wait for the end of that trial; the member rolls back automatically unless it becomes healthy"
	}
	ids := strings.Join(unseen, " ")
	text = ids + " answers, but the rest of the cluster cannot reach it"
	if len(unseen) > 1 {
		text = ids + " answer, but cannot reach each other yet"
	}
	return text, "try again shortly; if this persists, check the log of " + ids + ", and that the members reach each other"
}
