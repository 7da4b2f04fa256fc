package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

const (
	// checkTimeout is how long another member may take to check its machine. It is shorter than the limit for checking
	// the whole cluster.
	checkTimeout = 45 * time.Second

	busyRetry = time.Second // delay before asking a member again that is busy with other checks
)

// Check asks the other healthy members of v to check their machines. It also asks the members in unseen, which respond
// although the cluster considers them unhealthy. unchecked holds, by ID, why a member has no results.
func (o *Others) Check(ctx context.Context, v *decide.View, opt api.CheckOptions,
	unseen []string) (checks []api.Check, unchecked map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	results := make([][]api.Check, len(v.Members))
	whyUnchecked := make([]string, len(v.Members))
	check := o.checker(ctx, v.Members, opt)
	o.each(v.Members, func(i int, m cluster.Member) {
		if !o.HasClient() && !o.Relayed() {
			whyUnchecked[i] = "cannot be asked: Config.PeerClient of " + o.self + " is not set"
			return
		}
		if !m.Healthy && !slices.Contains(unseen, string(m.ID)) {
			whyUnchecked[i] = "does not answer"
			return
		}

		report, err := check(m)
		if err != nil {
			// Fall back to the member's readiness, which its report shows.
			results[i] = o.CheckReady(ctx, []cluster.Member{m}, opt.Skip)
			whyUnchecked[i] = describeCheckFailure(err)
			return
		}
		results[i] = report.Checks
	})

	unchecked = map[string]string{}
	for i, m := range v.Members {
		if whyUnchecked[i] != "" {
			unchecked[string(m.ID)] = whyUnchecked[i]
		}
	}
	return slices.Concat(results...), unchecked
}

// describeCheckFailure explains why a member has no check results. The text follows the ID of that member.
func describeCheckFailure(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("has not reported its check results within %v", checkTimeout)
	}
	return "has not reported its check results: " + err.Error()
}

// checkOne asks m to check its machine, and retries while m is busy with other checks.
func (o *Others) checkOne(ctx context.Context, m cluster.Member, opt api.CheckOptions) (api.CheckReport, error) {
	for {
		report, err := o.client.Check(ctx, m, opt)
		if !refusedAs(err, api.Busy) || wait.For(ctx, busyRetry) != nil {
			return report, err
		}
	}
}

// CheckReady uses the other members' reports to check that they are ready and can read their journals. Unreachable
// members are reported by a different check.
func (o *Others) CheckReady(ctx context.Context, members []cluster.Member, skip []string) []api.Check {
	if !o.HasClient() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, limits.ReadyTimeout+time.Second)
	defer cancel()

	byMember := make([][]api.Check, len(members))
	o.each(members, func(i int, m cluster.Member) {
		byMember[i] = o.readinessChecksOf(ctx, m, skip)
	})

	checks := []api.Check{}
	for _, check := range slices.Concat(byMember...) {
		if check.ID != "" {
			checks = append(checks, check)
		}
	}
	return checks
}

// readinessChecksOf checks that m is ready and can read its journal. It describes m as a precheck.Machine, so that the
// report of m yields the same results as its local checks would.
func (o *Others) readinessChecksOf(ctx context.Context, m cluster.Member, skip []string) []api.Check {
	machine := precheck.Machine{Member: string(m.ID), Skip: skip}
	report, err := o.awaitReadiness(ctx, m)
	if err == nil { // a member that has not answered gets no Ready function
		machine.Ready = func(context.Context) error { return NotReady(report) }
	}
	checks := []api.Check{machine.RunOne(ctx, precheck.ServerReady)}

	if report.Journal != "" { // the text of the member's error in reading its journal
		machine.Journal = errors.New(report.Journal)
		checks = append(checks, machine.RunOne(ctx, precheck.Journal))
	}
	return checks
}

// awaitReadiness returns the report of m. It repeats the request while the report shows that the member's Ready hook
// has not returned yet.
func (o *Others) awaitReadiness(ctx context.Context, m cluster.Member) (peerapi.Report, error) {
	for {
		ask, cancel := context.WithTimeout(ctx, time.Second)
		report, err := o.client.Report(ask, m)
		cancel()

		hookPending := err == nil && !report.Ready && report.ReadyTimedOut
		if !hookPending || wait.For(ctx, health.MaxAge/2) != nil {
			return report, err
		}
	}
}

// NotReady returns why the member of r is not ready; nil if it is.
func NotReady(r peerapi.Report) error {
	if r.Ready {
		return nil
	}
	return errors.New(cmp.Or(r.Trouble, "it reports no reason"))
}
