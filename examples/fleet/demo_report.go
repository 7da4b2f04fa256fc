package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// summary holds the results of the demo. --json prints it.
type summary struct {
	OK             bool            `json:"ok"`
	Problems       []string        `json:"problems"`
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
	Dir            string          `json:"dir"`

	Analysis *api.StatusAnalysis `json:"analysis,omitempty"`
}

type memberSummary struct {
	ID            string `json:"id"`
	VersionBefore string `json:"version_before"`
	VersionAfter  string `json:"version_after"`
}

func (s *summary) problem(format string, args ...any) {
	s.Problems = append(s.Problems, fmt.Sprintf(format, args...))
}

// verify stops the load and checks the requests, stored orders and versions. It records any problem in the summary.
func (d *demo) verify(ctx context.Context) (err error) {
	s := &d.sum
	sent, failed := d.load.stop()
	d.load = nil
	answered := sent - len(failed)
	failed = slices.DeleteFunc(failed, func(err error) bool { return errors.Is(err, errKilled) })
	s.FailedAtKilled = sent - answered - len(failed)
	failed = slices.DeleteFunc(failed, func(err error) bool { f, is := err.(failure); return is && d.broken != "" && f.at == s.Canary })
	s.Requests = sent
	s.Failed = len(failed)
	s.FailedAtCanary = sent - answered - s.FailedAtKilled - len(failed)
	if s.Failed > 0 {
		s.FirstFailure = failed[0].Error()
		s.problem("%d of %d requests failed, first: %s", s.Failed, sent, s.FirstFailure)
	}
	s.Orders, err = d.database.orders(ctx)
	if err != nil {
		return err
	}
	if s.Orders < answered || answered == 0 {
		s.problem("%d orders were confirmed, and %d are stored", answered, s.Orders)
	}
	want := demoNew
	switch {
	case d.broken != "":
		if want, err = demoOld, d.verifyBadRelease(); err != nil {
			return err
		}
	case s.Status != "finished":
		s.problem("the upgrade was to finish; it says: %s", s.FinalState)
	case !strings.Contains(s.FinalState, s.Killed):
		s.problem("the upgrade was to name %s; it says: %s", s.Killed, s.FinalState)
	}
	for _, server := range d.servers {
		version, err := server.version(ctx)
		if err != nil {
			return err
		}
		if version != want {
			s.problem("%s is version %s now, not %s", server.ID, version, want)
		}
		s.Members = append(s.Members, memberSummary{ID: server.ID, VersionBefore: demoOld, VersionAfter: version})
	}
	return nil
}

// report prints the summary, and returns an error that lists the problems, if any.
func (d *demo) report(stdout io.Writer) error {
	if d.json {
		if err := show.PrintJSON(stdout, d.sum); err != nil {
			return err
		}
	} else if d.sum.Members != nil {
		d.printSummary()
	}
	switch problems := strings.Join(d.sum.Problems, "; "); {
	case d.sum.OK:
		return nil
	case d.servers == nil: // the setup failed
		return errors.New(problems)
	default:
		return errors.New("not as promised: " + problems)
	}
}

func (d *demo) printSummary() {
	s := d.sum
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
		story := map[string]string{s.Killed: ", killed and skipped; caught up when it came back", s.Added: ", added during the upgrade"}
		for _, m := range s.Members {
			row("server "+m.ID, "%s -> %s%s", m.VersionBefore, m.VersionAfter, story[m.ID])
		}
	}
	if d.broken != "" {
		row("touched", "%s; no other server has started %s", strings.Join(s.Touched, ", "), demoNew)
	} else if s.Waves != nil {
		row("waves", "%d, of %s servers", len(s.Waves), strings.ReplaceAll(strings.Trim(fmt.Sprint(s.Waves), "[]"), " ", ", "))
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
