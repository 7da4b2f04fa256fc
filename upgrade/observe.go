package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
	"github.com/leaderlast/leaderlast/upgrade/internal/swap"
)

// observe gathers what there is to know, all of it anew.
func (o *Orchestrator) observe(ctx context.Context) (decide.View, error) {
	return o.look(ctx, o.record.ReadAll)
}

// update changes the run as edit says: see record.Record.Update.
func (o *Orchestrator) update(ctx context.Context, edit func(decide.View) (*tracking.Run, error)) error {
	return o.record.Update(ctx, o.observe, edit)
}

// look adds what this process knows to the view that read returns.
func (o *Orchestrator) look(ctx context.Context, read func(context.Context) (decide.View, error)) (decide.View, error) {
	v, err := read(ctx)
	if err != nil {
		return v, err
	}
	var program archive.Digest
	if o.started.Program.Path != "" { // else the prerequisites say so
		if program, err = o.started.Program.Digest(ctx); err != nil {
			return v, err
		}
	}
	v.Now = time.Now().UTC()
	o.remember(func(m *memory) {
		m.program, m.looked = program, v.Run
		v.Local = m.view(v.Run, o.c, o.started, o.binaries, string(program), v.Addr(o.self))
		m.timers.Observe(time.Now(), &v)
	})
	o.staging.Observe(&v)
	o.peers.ObserveLeader(v)
	o.health.Observe(v.Run)
	return v, nil
}

// view is the part of m that decisions rest on.
func (m *memory) view(r tracking.Run, c Config, started *guard.Started, set *binaries.Set, program, addr string) decide.Local {
	l := decide.Local{
		Program: program, Version: started.Identity.Version, Addr: addr,
		Forgot:  m.forgot == decide.ForgetKey(r),
		Drained: m.drained, Nonce: m.nonce, OnTrial: started.OnTrial(),
		Stuck: cmp.Or(started.Stuck, started.Trial.Sticks()), Fixed: m.fixed, Handovers: m.handovers, Refused: m.refused, Retry: max(0, time.Until(m.handoverAt)),
	}
	j := started.Ledger.Now()
	l.NeedsCleanup = !m.tidied || m.drained || j.Phase == journal.PhaseClaimed ||
		(j.Phase == journal.PhaseReplacing || j.Phase == journal.PhaseReturning) && m.program != j.New
	l.SawEnd = j.HasEnded(r.ID)
	if w := j.Target(); w != nil {
		l.Previous, l.Rebuilt = w.OldVersion, w.OldVersion == l.Version && string(w.New) == program
	}
	if j.Run == r.ID {
		l.Trouble, l.PutBack = j.Trouble, j.PutBack
		l.ByHand = set.RunsByHand(j, archive.Digest(program), r.Turn(string(c.Cluster.Self())))
		if j.Trouble == journal.ByHand {
			l.Trouble = ""
		}
	}
	if r.Turn(string(c.Cluster.Self())) == nil {
		m.silences, m.askAt, m.unheard = 0, time.Time{}, ""
	}
	l.Stale, l.Silences, l.Silent = m.stale(c.RestartLease), m.silences, max(0, time.Until(m.askAt))
	l.Unheard = m.unheard
	if m.nonce != "" {
		l.Asked = time.Since(m.asked)
	}
	if t := r.Turn(string(c.Cluster.Self())); t != nil && t.State == tracking.Prepared && c.Drain == nil && !c.Restart.Overlaps {
		if key := fmt.Sprint(r.ID, t.Attempt); m.graceFor != key {
			m.graceFor, m.graceEnd = key, time.Now().Add(c.GraceTime)
		}
		l.Grace = time.Until(m.graceEnd)
	}
	return l
}

// stale reports whether the lease of the restart question is over.
func (m *memory) stale(lease time.Duration) bool {
	if m.nonce == "" {
		return false
	}
	// Wall and monotonic clock: one of them stands still while the machine
	// sleeps, the other jumps when it is set.
	mono, wall := time.Since(m.asked), time.Since(m.asked.Round(0))
	return max(mono, wall) >= lease || wall < 0
}

// observeRejoin asks the host and the cluster whether this process is well, if
// the record waits for that.
// Only Run does so: it writes the journal, and calls the host.
func (o *Orchestrator) observeRejoin(ctx context.Context, v decide.View) (*tracking.Rejoin, error) {
	r := v.Run
	t := r.Turn(o.self)
	if t == nil || t.State != tracking.Rejoining || t.NewBoot != o.started.BootID {
		return nil, nil
	}
	e := tracking.Rejoin{Run: r.ID, Attempt: t.Attempt, Boot: o.started.BootID, Program: v.Local.Program}
	ask, cancel := wait.Within(ctx, 5*time.Second)
	defer cancel()
	if err := o.confirm(ask, *t, r); errors.Is(err, journal.ErrReturning) {
		e.Reason, e.Trouble = "PuttingBack", fmt.Sprintf("puts the program from before back: %s %s", v.TargetVersion(o.self), o.journal().Why)
	} else if err != nil {
		e.Reason, e.Trouble = "JournalNotWritable", fmt.Sprintf("cannot write its journal %s: %v", program.JournalPath(o.started.Program), swap.ErrnoOf(err))
	} else if e.Reason, e.Trouble, err = o.trouble(ctx, true, o.wasReady(r)); err != nil {
		return nil, err
	}
	o.started.Trial.Judged(time.Now(), e.Trouble)
	e.PutBackAt = o.toldPutBack(v.Reports[o.self].Rejoin)
	return &e, ctx.Err()
}

// verdict is the step s, by which a run ends, with what the members say of themselves
// now: nobody is called down who serves.
func (o *Orchestrator) verdict(ctx context.Context, v decide.View, s decide.Step) decide.Step {
	ends := s.Run.Status == tracking.Failed || s.Run.Status == tracking.Finished
	if s.Do != decide.ActSwap || !ends || v.Run.Status != tracking.Working {
		return s
	}
	o.probeUnhealthy(ctx, &v, peer.IsReady)
	if heard := decide.Next(v); heard.Do == s.Do && heard.Run.Status == s.Run.Status {
		return heard
	}
	return s
}

// probeUnhealthy asks the members that the membership calls unhealthy: see peer.Others.ProbeUnhealthy.
func (o *Orchestrator) probeUnhealthy(ctx context.Context, v *decide.View, counts func(PeerReport) bool) []string {
	return o.peers.ProbeUnhealthy(ctx, v, o.PeerReport, counts)
}

// askVersions brings v up to date with what the members run and keep: see peer.Others.Versions.
func (o *Orchestrator) askVersions(ctx context.Context, v decide.View) map[string]PeerReport {
	own := v.Reports[v.Self]
	own.Keeps = o.binaries.Kept()
	v.Reports[v.Self] = own
	return o.peers.Versions(ctx, v)
}
