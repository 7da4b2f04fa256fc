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
	found := make([][]api.Check, len(v.Members))
	why := make([]string, len(v.Members))
	check := o.checker(ctx, v.Members, opt)
	o.each(v.Members, func(i int, m cluster.Member) {
		switch {
		case !o.HasClient() && !o.Relayed():
			why[i] = "cannot be asked: Config.PeerClient of " + o.self + " is not set"
			return
		case !m.Healthy && !slices.Contains(unseen, string(m.ID)):
			why[i] = "does not answer"
			return
		}
		report, err := check(m)
		found[i] = report.Checks
		if err == nil {
			return
		}
		found[i] = o.CheckReady(ctx, []cluster.Member{m}, opt.Skip) // every library version reports readiness
		why[i] = "has not reported its check results: " + err.Error()
		switch {
		case errors.Is(err, errOlderLibrary):
			why[i] = err.Error()
		case errors.Is(err, context.DeadlineExceeded):
			why[i] = fmt.Sprintf("has not reported its check results within %v", checkTimeout)
		}
	})
	unchecked = map[string]string{}
	for i, m := range v.Members {
		if why[i] != "" {
			unchecked[string(m.ID)] = why[i]
		}
	}
	return slices.Concat(found...), unchecked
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
	checks := make([]api.Check, 2*len(members))
	o.each(members, func(i int, m cluster.Member) {
		machine := precheck.Machine{Member: string(m.ID), Skip: skip}
		r, err := o.awaitReadiness(ctx, m)
		if err == nil {
			machine.Ready = func(context.Context) error { return NotReady(r) }
		}
		checks[2*i] = machine.RunOne(ctx, precheck.ServerReady)
		if r.Journal != "" {
			machine.Journal = errors.New(r.Journal)
			checks[2*i+1] = machine.RunOne(ctx, precheck.Journal)
		}
	})
	return slices.DeleteFunc(checks, func(k api.Check) bool { return k.ID == "" })
}

// awaitReadiness returns the report of m. It repeats the request while the report shows that the member's Ready hook
// has not returned yet.
func (o *Others) awaitReadiness(ctx context.Context, m cluster.Member) (api.PeerReport, error) {
	for {
		ask, cancel := context.WithTimeout(ctx, time.Second)
		r, err := o.client.Report(ask, m)
		cancel()
		if err != nil || r.Ready || !readyTimedOut(&r) || wait.For(ctx, health.MaxAge/2) != nil {
			return r, err
		}
	}
}

// NotReady returns why the member of r is not ready; nil if it is.
func NotReady(r api.PeerReport) error {
	if r.Ready {
		return nil
	}
	return errors.New(cmp.Or(r.Trouble, "it reports no reason"))
}
