// Package relapse finds a binary on trial that was ready and no longer is, while the old process of its hand-over could
// take the clients back. Package guard rolls it back if it does not recover by its deadline.
package relapse

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

const interval = health.MaxAge / 4

// A Monitor polls the Ready hook of one process. Set its exported fields before the first Check.
type Monitor struct {
	Started *guard.Started
	Sockets socketcontrol.Control // may be nil
	Health  *health.Monitor

	wasReady   bool
	relapsed   bool
	relapses   int
	asideUntil time.Time // a relapse lasts at least until then
	nextTry    time.Time // when the binary gets the clients for one call of the hook
	trying     bool      // it has them for that call
}

// Check implements response.Monitor.
func (m *Monitor) Check(ctx context.Context) response.Finding {
	if !m.relapsed && (m.Sockets == nil || !m.Started.OnTrial()) {
		<-ctx.Done() // a process has at most one trial
	}
	if wait.For(ctx, interval) != nil {
		return response.Finding{}
	}

	found := response.InTrial(consequence.Relapse, m.Started, m.Sockets)
	if found.Action() != consequence.StepAside {
		m.relapsed = false
		return response.Finding{}
	}

	ready := m.isReady(ctx)
	m.note(ready)
	if !m.relapsed {
		return response.Finding{}
	}
	m.Started.Trial.DiscountHealth()

	// The hook may fail only because the binary has stepped aside, as one does that expects this process on its port.
	if now := time.Now(); !ready && now.After(m.nextTry) && now.After(m.asideUntil) {
		m.trying = true
		m.nextTry = now.Add(limits.RelapseWait)
		return response.Finding{}
	}
	return response.Finding{Case: found}
}

// isReady reports whether the Ready hook passes. It ends a try.
func (m *Monitor) isReady(ctx context.Context) bool {
	if m.trying {
		m.trying = false
		return m.Health.ReadyAnew(ctx, interval) == nil
	}
	return m.Health.ReadyWithin(ctx, health.MaxAge/2) == nil
}

// note takes one result of the Ready hook into account.
func (m *Monitor) note(ready bool) {
	switch {
	case ready:
		m.wasReady = true
		m.relapsed = m.relapsed && time.Now().Before(m.asideUntil)
	case m.wasReady && !m.relapsed:
		m.relapsed = true
		m.relapses++
		m.asideUntil = time.Now().Add(shortestRelapse(m.relapses))
		m.nextTry = time.Now().Add(limits.RelapseWait)
	}
}

// shortestRelapse returns how long the nth relapse lasts even if the hook passes.
func shortestRelapse(n int) time.Duration {
	switch n {
	case 1:
		return 0
	case 2:
		return limits.RelapseWait
	}
	return limits.LongRelapseWait
}
