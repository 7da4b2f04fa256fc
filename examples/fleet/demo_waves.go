package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// The values of --break.
const (
	breakStart  = "START"  // the new version exits as soon as it serves
	breakErrors = "ERRORS" // it is ready, but answers every request with 500
)

// fixedMembership reports whether the upgrade runs without servers being killed or added, as it does with --waves or
// --break.
func (d *demo) fixedMembership() bool { return d.waves != "" || d.broken != "" }

// supervise restarts any server that exits, as systemd would, until the demo stops.
func (d *demo) supervise(context.Context) error {
	for _, s := range d.servers {
		d.supervisors.Go(func() {
			for {
				select {
				case <-d.running.Done():
					return
				case <-s.process.Ended:
				}

				time.Sleep(100 * time.Millisecond)
				if err := s.start(); err != nil {
					return // a later step reports that the server is down
				}
			}
		})
	}
	return nil
}

// roll prints the plan, runs the whole upgrade, and waits until all servers are healthy.
func (d *demo) roll(ctx context.Context) error {
	var waves []string
	if d.waves != "" {
		waves = []string{"--waves", d.waves}
	}
	if d.broken == breakErrors {
		if err := d.Baseline(ctx); err != nil {
			return err
		}
	}

	if err := d.Operate(ctx, []string{"stage", d.Archive()}, append([]string{"plan"}, waves...)); err != nil {
		return err
	}
	err := d.Operate(ctx, append([]string{"start", "--watch"}, waves...))
	var exit *exec.ExitError
	commandFailed := errors.As(err, &exit) && exit.Exited()
	if d.broken != "" && commandFailed {
		fmt.Fprintln(d.Out) // the run is expected to fail, and so is the command
	} else if err != nil {
		return err
	}

	status, err := d.awaitEnd(ctx)
	if err != nil {
		return err
	}
	d.sum.Analysis = status.Analysis
	if status.Waves != nil {
		d.sum.Waves = status.Waves.Sizes
	}
	if id := status.Run.FailedMember; id != nil {
		d.sum.Canary = *id
	}

	_, err = d.awaitStatus(ctx, "not all servers serve", func(s upgrade.Status) bool {
		return !slices.ContainsFunc(s.Members, func(m upgrade.StatusMember) bool {
			return !m.Healthy || m.OnTrial || m.PutBackAt != nil
		})
	})
	return err
}

// verifyBadRelease checks the outcome of a bad release: the run must fail, and only the canary may have started it.
func (d *demo) verifyBadRelease() error {
	s := &d.sum
	for _, server := range d.servers {
		log, err := os.ReadFile(server.log())
		if err != nil {
			return err
		}
		if strings.Contains(string(log), " version="+demoNew+" pid=") {
			s.Touched = append(s.Touched, server.ID)
		}
	}
	if s.Status != "failed" || s.Canary == "" {
		s.Problem("the upgrade was to fail and to name the canary; it says: %s", s.FinalState)
	}
	if d.broken == breakErrors && (s.Analysis == nil || s.Analysis.Evidence.Verdict != "failed") {
		s.Problem("canary analysis was to stop the release; the upgrade says: %s", s.FinalState)
	}
	if len(s.Touched) != 1 || s.Touched[0] != s.Canary {
		s.Problem("only the canary %s was to start %s, and %v have", s.Canary, demoNew, s.Touched)
	}
	return nil
}
