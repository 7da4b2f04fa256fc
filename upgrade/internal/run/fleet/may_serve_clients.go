package fleet

import (
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// firstReadTimeout is how long a starting member stays out of service while it does not know whether it is outdated. It
// serves after that time, or as soon as the backend fails, so that an outage blocks no start.
const firstReadTimeout = 3 * time.Second

// InService returns nil if the fleet allows this member to serve clients, and otherwise the reason why it must not.
func (m *Member) InService() error {
	if m.started.Isolated() {
		return errors.New(m.id + " runs a new binary that has not been able to use the fleet's database")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if why := m.view.Outdated(); why != "" {
		return &api.Refusal{Kind: api.NotReady, Reason: reasons.Outdated, Member: m.id, Message: why,
			Remedy: "wait until it has caught up; the status shows if it cannot"}
	}
	if m.view.Self == "" && time.Now().Before(m.joiningUntil) {
		return errors.New(m.id + " is joining its fleet")
	}
	return nil
}

// CheckGate returns a warning for the pre-upgrade checks if the application never asks whether its binary has become
// too old for the shared data. Nothing would then take the member out of service.
func (m *Member) CheckGate() []api.Check {
	if m.started.Gate.Used.Load() || m.beforeStart.Load() {
		return nil
	}
	return []api.Check{{
		ID: api.CheckGate, Member: m.id, Severity: api.Warning, Skippable: true, Result: api.Fail, At: time.Now().UTC(),
		Title: "This server would go on working if it became outdated.",
		Seen:  "it has not called Started.Outdated",
		Why:   "after a commit or NoWayBack, an older binary may damage the shared data",
		Fix: api.Fix{Text: "call Started.Outdated before each request or job, " +
			"and call CatchUp before the application opens the data"},
	}}
}

// NotServing returns the reason why this member serves no clients, "" if it does, and how many members must serve.
// It does not call the application.
func (m *Member) NotServing() (reason string, needed int) {
	err := m.InService()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.view.Outdated() != "":
		reason = reasons.Outdated
	case m.hung.Load():
		reason = reasons.NotRunning
	case err != nil || m.presence.Unready:
		reason = reasons.ServerNotReady
	}
	return reason, max(1, m.view.MinAvailable)
}

// IsOnlyMember reports whether the fleet had no other member when this one last read it.
func (m *Member) IsOnlyMember() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.view.Members) == 1
}
