package response

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

// InTrial returns found with the circumstances that decide whether the running binary steps aside for it. Without a
// standby, it reads no file, and the result is not reversible. sockets may be nil.
func InTrial(found consequence.Finding, started *guard.Started, sockets socketcontrol.Control) consequence.Case {
	standby := HasStandby(started, sockets)
	return consequence.Case{
		Finding:    found,
		Phase:      consequence.Trial,
		Restored:   started.Journal.Now().IsRollback(),
		Reversible: standby && started.MayReject(),
		Standby:    standby,
	}
}

// HasStandby reports whether the old process of a hand-over could take the clients. A binary that calls StillStarting
// keeps them, since its warm-up may need their requests. sockets may be nil.
func HasStandby(started *guard.Started, sockets socketcontrol.Control) bool {
	return sockets != nil && sockets.HasStandby() && !started.Trial.Starting()
}

// whyAside returns why the clients are left to the standby for found, or "" if they are not.
func whyAside(found Finding) string {
	if found.Phase != consequence.Trial || !found.Standby || found.StepDown != nil {
		return ""
	}

	switch action := found.Action(); {
	case action == consequence.RollBack:
		return "has failed its trial"
	case action != consequence.StepAside:
		return ""
	case found.Finding == consequence.Relapse:
		return "is no longer ready"
	}
	return "has failed its last requests"
}

// shareClients leaves the clients to the standby for as long as any monitor has a reason. why is that of monitor, or
// "".
func (r *Responder) shareClients(monitor Monitor, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.reasons[monitor] == why {
		return
	}
	r.reasons[monitor] = why

	// Any reason will do, but the choice must not vary.
	previous := r.whyAside
	r.whyAside = ""
	for _, reason := range r.reasons {
		r.whyAside = max(r.whyAside, reason)
	}
	r.c.Sockets.StepAside(r.whyAside)

	switch {
	case r.whyAside == "":
		r.returnedAt = time.Now()
		r.c.Log.Info("this binary serves the clients again")
	case previous == "":
		r.c.Log.Warn("this binary leaves the clients to the old process", "which", r.whyAside)
	}
}

// Hold decides whether the trial must continue because the binary has stepped aside. It must, until the binary has had
// the clients again for minHealthy. until is zero otherwise. awaits is a phrase for the cause, or "".
func (r *Responder) Hold(minHealthy time.Duration) (until time.Time, awaits string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.whyAside != "" {
		// The end is unknown. It moves only in long steps, because each change is a write to the record.
		steps := time.Since(r.c.Started.At)/limits.MaxTrial + 1
		return r.c.Started.At.Add(steps * limits.MaxTrial), "has left the clients to the old process, for now"
	}

	until = r.returnedAt.Add(minHealthy)
	if time.Now().Before(until) {
		return until, ""
	}
	return time.Time{}, ""
}
