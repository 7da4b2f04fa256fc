// Package response carries out what follows from the faults of a new binary. Monitors return findings, package
// consequence decides, and [Responder.Run] acts: it leaves the clients or the leadership to the previous version, or
// rolls back.
//
// An alarm needs no act here. It is a part of the member's report, which each monitor keeps in the form that other
// library versions read. Faults that end or freeze the process cannot wait for a loop, so package guard handles them,
// by the same table.
//
// loop.go has the loop, clients.go the choice of the process that has the clients, and request_rollback.go the rollback
// of an accepted binary.
package response

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Monitor looks for one class of faults.
type Monitor interface {
	// Check waits until its next check is due, and returns the worst fault that it finds. It repeats a finding for as
	// long as that lasts. The result is zero if nothing is wrong, or ctx is done.
	Check(ctx context.Context) Finding
}

// A Finding is a fault, with all that is needed to act on it.
type Finding struct {
	consequence.Case

	// Why describes the fault. In a trial, it continues a sentence that begins with the version. Afterwards it is a
	// sentence, in which any error of the application follows a colon.
	Why string

	Hangs bool // requests get no response, so a rollback does not wait for them

	// Release is needed to roll back an accepted binary.
	Release Release

	// StepDown is set if the binary fails as the leader. It transfers leadership to the previous version, which then
	// carries out any rollback.
	StepDown func(context.Context)

	// Then, if not nil, is called after the action.
	Then func(context.Context, Outcome)
}

// An Outcome is the result of requesting a rollback. It is zero after any other action.
type Outcome struct {
	Requested bool   // a rollback was started or queued
	Text      string // a phrase for the alarm; "" if there is nothing to roll back
}

// A Config has the parts that a Responder uses.
type Config struct {
	Self    string
	Started *guard.Started
	Sockets socketcontrol.Control // may be nil

	Observe  func(context.Context) (decide.View, error)
	Rollback func(context.Context, api.RollbackOptions) (string, error)

	Record *record.Record
	Peers  *peer.Others
	Log    record.Logger
}

// A Responder acts on the findings of one process. It is safe for concurrent use.
type Responder struct {
	c Config

	mu         sync.Mutex
	reasons    map[Monitor]string // why each monitor wants the standby to have the clients, or ""
	whyAside   string             // one of them
	returnedAt time.Time          // when the binary last took the clients back
}

// New returns a Responder.
func New(c Config) *Responder { return &Responder{c: c, reasons: map[Monitor]string{}} }

// Run acts on the findings of monitor, until ctx is done. Each monitor needs a call of its own, because both a check
// and an action may block: a leader must step down even while a hook hangs, or a rollback waits for the record.
func (r *Responder) Run(ctx context.Context, monitor Monitor) {
	for ctx.Err() == nil {
		found := monitor.Check(ctx)
		if ctx.Err() != nil {
			return
		}

		r.shareClients(monitor, whyAside(found))
		outcome := r.carryOut(ctx, found)
		if found.Then != nil {
			found.Then(ctx, outcome)
		}
	}
}

// carryOut gives up the leadership or rolls back, if that follows from found.
func (r *Responder) carryOut(ctx context.Context, found Finding) Outcome {
	action := found.Action()
	leavesRole := action == consequence.StepAside || action == consequence.RollBack

	switch {
	case !leavesRole:
		// The member's report has any alarm.
	case found.StepDown != nil:
		found.StepDown(ctx)
	case found.Phase != consequence.Trial:
		return r.requestRollback(ctx, found.Release)
	case action == consequence.RollBack:
		r.reject(found)
	}
	return Outcome{}
}

// reject has the guard roll back the binary on trial.
func (r *Responder) reject(found Finding) {
	if found.Hangs {
		r.c.Started.Trial.RequestsHang()
	}
	r.c.Started.Reject(journal.CauseOther.Failure("%s", found.Why))
}
