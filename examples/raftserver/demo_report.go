package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// judge compares the final state of the cluster with the expected outcome, and records the findings in the summary.
func (d *demo) judge(ctx context.Context) (err error) {
	d.target, err = show.FileDigest(d.Released(product))
	if err != nil {
		return err
	}
	d.sum.SteadySum = ms(int64(d.minHealthy) * int64(d.size))
	if err := d.recordFinalState(ctx); err != nil {
		return err
	}
	if b, ok := breaks[d.broken]; ok {
		b.judge(d)
	} else {
		d.judgeUpgrade()
	}
	d.sum.Story = d.story()
	return nil
}

// recordMember records the final restart count, binary digest, version and PID of n in m.
func (d *demo) recordMember(ctx context.Context, n *node, m *memberSummary) (err error) {
	n.mu.Lock()
	m.Restarts = n.restarts
	n.mu.Unlock()
	m.DigestAfter, err = show.FileDigest(n.binary)
	if err != nil {
		return err
	}
	// A member that cannot start does not respond.
	if i, err := n.info(ctx, n.fresh); err == nil {
		m.VersionAfter = i.Version
		m.PIDAfter = i.PID
		m.NewBoot = i.Boot != m.bootBefore
	}
	return ctx.Err()
}

func (d *demo) printSummary() {
	s := d.sum
	if s.Findings == nil {
		return // the demo has failed before the upgrade ended
	}

	for _, f := range s.Findings {
		mark := "✓"
		if !f.Seen {
			mark = "✗"
		}
		d.Wrap(mark+" ", f.Promise+": "+f.Detail)
	}
	if d.broken == breakErrors || d.broken == breakLeading {
		d.Evidence(s.Analysis)
	}
	if len(s.Story) > 0 {
		d.printStory()
	} else if d.broken != breakLeading || !s.OK {
		d.measurements()
	}
	if s.Kept {
		d.printManualSteps()
	}
}

// measurements prints the figures of the run.
func (d *demo) measurements() {
	s := d.sum
	row := func(name, format string, args ...any) {
		d.Wrap(fmt.Sprintf("  %-26s", name), fmt.Sprintf(format, args...))
	}
	fmt.Fprintln(d.Out)
	handoffs := ""
	for _, l := range s.Handoffs {
		handoffs += fmt.Sprintf(", to %s in term %d", l.Member, l.Term)
	}
	row("leadership seen to move", "%d%s", len(s.Handoffs), handoffs)
	row("writes", "%d sent, %d failed, %d lost", s.Writes.Sent, s.Writes.Failed, s.Lost)
	row("reads", "%d sent, %d failed, %d stale", s.Reads.Sent, s.Reads.Failed, s.ReadsMissing)
	if n := s.Writes.Errors + s.Reads.Errors; n > 0 {
		row("answered by another", "%d requests, after an error of the member that was asked first", n)
	}
	row("longest write gap", "%s%s", s.Gap, d.baselineNote(" (%s with plain restarts)", s.BareGap))
	row("longest wait of a client", "%s for a write, %s for a read", s.Writes.Longest, s.Reads.Longest)
	for _, m := range s.Members {
		turn := "no turn completed"
		if m.Took > 0 {
			turn = "turn " + m.Took.String()
		}
		row("member "+m.ID, "%s -> %s, %s%s", m.VersionBefore, cmp.Or(m.VersionAfter, "does not answer"), turn,
			d.baselineNote(", plain restart %s", m.BareRestart))
	}
	if s.Total > 0 {
		row("total time", "%s%s", s.Total, d.baselineNote("; plain restarts %s, min-healthy %d x %s", s.BareSum, d.size, ms(d.minHealthy)))
	}
}

// bySize returns the first text for a standalone server, and the second for a cluster.
func (d *demo) bySize(standalone, cluster string) string {
	if d.size == 1 {
		return standalone
	}
	return cluster
}

// baselineNote formats a comparison with the baseline of plain restarts. It returns "" with --break, which has no
// baseline.
func (d *demo) baselineNote(format string, args ...any) string {
	if d.broken != "" {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// printManualSteps prints commands for using and removing the cluster that --keep leaves running.
func (d *demo) printManualSteps() {
	data := filepath.Join(d.nodes[0].dir, "data")
	var pids, logs []string
	for _, n := range d.nodes {
		pids = append(pids, fmt.Sprint(n.running().PID))
		logs = append(logs, filepath.Join(n.dir, product+".log"))
	}
	fmt.Fprintf(d.Out, `
The cluster is still running. Go on by hand:
  export RAFTKVD_DATA=%[1]s
  %[2]s upgrade status
  %[2]s upgrade unstage
  curl --cacert %[1]s/server.crt -u "$(head -n1 %[1]s/users)" -X PUT -d blue %[3]s/api/v3/kv/color
  curl --cacert %[1]s/server.crt -u "$(head -n1 %[1]s/users)" %[4]s/api/v3/kv/color
  tail -f %[5]s
End it and remove everything:
  %[6]s
`, data, d.Binary, d.nodes[0].url, d.nodes[len(d.nodes)-1].url, strings.Join(logs, " "), show.CleanupCommands(d.Dir, pids...))
}
