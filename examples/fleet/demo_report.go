package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// summary holds the results of the demo. --json prints it.
type summary struct {
	show.Outcome
	Members        []memberSummary `json:"members"`
	Killed         string          `json:"killed"`
	Added          string          `json:"added"`
	Waves          []int           `json:"waves,omitempty"`   // size of each wave
	Canary         string          `json:"canary,omitempty"`  // the server on which a bad release failed
	Touched        []string        `json:"touched,omitempty"` // servers that have started a bad release
	Requests       int             `json:"requests"`
	Failed         int             `json:"requests_failed"`                     // excluding the next two
	FailedAtKilled int             `json:"requests_failed_at_killed"`           // before the balancer noticed the kill
	FailedAtCanary int             `json:"requests_failed_at_canary,omitempty"` // while a bad release served
	FirstFailure   string          `json:"first_failure,omitempty"`
	Orders         int             `json:"orders_stored"`
	Status         string          `json:"status"`
	FinalState     string          `json:"final_state"`

	Analysis *api.StatusAnalysis `json:"analysis,omitempty"`
}

type memberSummary struct {
	ID            string `json:"id"`
	VersionBefore string `json:"version_before"`
	VersionAfter  string `json:"version_after"`
}

// verify stops the load and checks the requests, stored orders and versions. It records any problem in the summary.
func (d *demo) verify(ctx context.Context) (err error) {
	sum := &d.sum
	confirmed := d.stopLoad()
	sum.Orders, err = d.database.orders(ctx)
	if err != nil {
		return err
	}
	if sum.Orders < confirmed || confirmed == 0 {
		sum.Problem("%d orders were confirmed, and %d are stored", confirmed, sum.Orders)
	}

	if d.broken != "" {
		if err := d.verifyBadRelease(); err != nil {
			return err
		}
		return d.verifyVersions(ctx, demoOld)
	}

	switch {
	case sum.Status != "finished":
		sum.Problem("the upgrade was to finish; it says: %s", sum.FinalState)
	case !strings.Contains(sum.FinalState, sum.Killed):
		sum.Problem("the upgrade was to name %s; it says: %s", sum.Killed, sum.FinalState)
	}
	return d.verifyVersions(ctx, demoNew)
}

// stopLoad stops the clients, and counts their failures by cause in the summary. It returns how many orders were
// confirmed.
func (d *demo) stopLoad() (confirmed int) {
	sum := &d.sum
	seen := d.load.Stop()
	sum.Requests = seen.Sent

	// The killed server and the canary of a bad release are expected to fail requests.
	var unexpected []error
	for _, err := range seen.Failures {
		order, hasServer := err.(failure)
		switch {
		case errors.Is(err, errKilled):
			sum.FailedAtKilled++
		case d.broken != "" && hasServer && order.at == sum.Canary:
			sum.FailedAtCanary++
		default:
			unexpected = append(unexpected, err)
		}
	}

	sum.Failed = len(unexpected)
	if sum.Failed > 0 {
		sum.FirstFailure = unexpected[0].Error()
		sum.Problem("%d of %d requests failed, first: %s", sum.Failed, seen.Sent, sum.FirstFailure)
	}
	return seen.Sent - len(seen.Failures)
}

// verifyVersions adds each server to the summary, and records a problem if it does not run the version want.
func (d *demo) verifyVersions(ctx context.Context, want string) error {
	for _, server := range d.servers {
		version, err := server.version(ctx)
		if err != nil {
			return err
		}
		if version != want {
			d.sum.Problem("%s is version %s now, not %s", server.ID, version, want)
		}
		member := memberSummary{ID: server.ID, VersionBefore: demoOld, VersionAfter: version}
		d.sum.Members = append(d.sum.Members, member)
	}
	return nil
}

func (d *demo) printSummary() {
	s := d.sum
	if s.Members == nil {
		return // the demo has failed before the upgrade ended
	}

	row := func(name, format string, args ...any) {
		fmt.Fprintf(d.Out, "  %-22s%s\n", name, fmt.Sprintf(format, args...))
	}

	fmt.Fprintln(d.Out, "What happened")
	if d.fixedMembership() {
		servers := map[string]int{}
		for _, m := range s.Members {
			servers[m.VersionAfter]++
		}
		row("servers", "%d run %s, %d run %s", servers[demoNew], demoNew, servers[demoOld], demoOld)
	} else {
		story := map[string]string{
			s.Killed: ", killed and skipped; caught up when it came back",
			s.Added:  ", added during the upgrade",
		}
		for _, m := range s.Members {
			row("server "+m.ID, "%s -> %s%s", m.VersionBefore, m.VersionAfter, story[m.ID])
		}
	}

	if d.broken != "" {
		row("touched", "%s; no other server has started %s", strings.Join(s.Touched, ", "), demoNew)
	} else if s.Waves != nil {
		sizes := strings.Fields(strings.Trim(fmt.Sprint(s.Waves), "[]"))
		row("waves", "%d, of %s servers", len(s.Waves), strings.Join(sizes, ", "))
	}

	row("requests", "%d sent, %d orders stored", s.Requests, s.Orders)
	row("failed by the upgrade", "%d", s.Failed)
	if s.Killed != "" {
		row("failed by the kill", "%d, sent to %s before the balancer had noticed", s.FailedAtKilled, s.Killed)
	}
	if d.broken != "" {
		row("failed by the release", "%d, sent to %s in the moments in which it served", s.FailedAtCanary, s.Canary)
	}

	row("final state", "%s", s.FinalState)
	if s.OK {
		row("everything lay in", "%s, removed", s.Dir)
	}
	if d.broken == breakErrors {
		d.Evidence(s.Analysis)
	}
}
