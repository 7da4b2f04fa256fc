package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file has the states of the search of drains.

// nobody stands for the number of a member, if there is none.
const nobody = -1

// A drainWorld is one state of the search.
type drainWorld struct {
	drainCluster

	callers [modelMax]callerState

	faults   int8 // crashes, forced elections and halts so far
	launches int8 // upgrades, rollbacks and rolling restarts begun so far

	// rollbackWaits is set while an operator is about to repeat a rollback that a drain was in the way of.
	rollbackWaits bool
}

// A drainCluster is the part of a world that the real functions can observe.
type drainCluster struct {
	record  *drainRecord
	leader  int8
	members [modelMax]drainMember
}

// A drainMember is a machine and its process.
type drainMember struct {
	version modelVersion
	down    bool
	evicted bool // only while it is down
	drainProcess
}

// A drainProcess is the state that a member loses when its process exits.
type drainProcess struct {
	drainedFor restartRef // the drain for which it fails its health route
	asksIn     restartRef // the drain or restart in which it has decided to call AskRestart

	askedInRestart bool // it has requested permission to restart in a rolling restart
	askedInRun     bool // it has requested that in an upgrade or rollback
	confirmed      bool // it is the new process of a drain or restart, and has been ready for MinHealthy

	// restartsInto is set once it has decided to restart. It looks healthy until it exits, at any later time.
	restartsInto modelVersion
}

// A modelVersion identifies a binary, and serves as its version and digest.
type modelVersion int8

const (
	noVersion modelVersion = iota
	previousVersion
	currentVersion
	nextVersion
)

var modelVersions = [...]string{noVersion: "", previousVersion: "1.0.0", currentVersion: "2.0.0", nextVersion: "3.0.0"}

func (v modelVersion) String() string { return modelVersions[v] }

func parseModelVersion(text string) modelVersion {
	return modelVersion(slices.Index(modelVersions[:], text))
}

// A restartRef names a drain or rolling restart relative to the record, so that the number of IDs stays finite.
type restartRef int8

const (
	noRestart restartRef = iota
	recordedRestart
	earlierRestart
)

func (r restartRef) id() string { return [...]string{"", "recorded", "earlier"}[r] }

// aged returns r as it reads once another restart has replaced the one in the record.
func (r restartRef) aged() restartRef {
	if r == noRestart {
		return r
	}
	return earlierRestart
}

// A callerState is the progress of "drain && reboot" on one machine.
type callerState int8

const (
	// callerAsks may send a request or a withdrawal at any time. A caller that gives up merely sends no more.
	callerAsks callerState = iota
	// callerMayStop was told yes. It stops its member at any later time, or never, as after a lost reply.
	callerMayStop
	// callerUnprotected was told yes, but a cancellation or a crash has voided that. It may still stop its member.
	callerUnprotected
	// callerDone has stopped its member.
	callerDone
)

// holder returns the member whose absence the record reserves, or nobody.
func (c *drainCluster) holder() int {
	name := situation.Holder(c.record.run.Restart)
	if name == "" {
		return nobody
	}
	return memberIndex(name)
}

// restartTurn returns the turn of member i in the drain or rolling restart in progress, or nil.
func (c *drainCluster) restartTurn(i int) *tracking.Turn {
	r := c.record.run.Restart
	if !r.InProgress() || r.Turn == nil || r.Turn.Member != memberName(i) {
		return nil
	}
	return r.Turn
}

// runTurn returns the turn of member i in the upgrade or rollback, or nil.
func (c *drainCluster) runTurn(i int) *tracking.Turn { return c.record.run.Turn(memberName(i)) }

// draining reports whether a drain is in progress, with or without a reservation.
func (c *drainCluster) draining() bool {
	r := c.record.run.Restart
	return r.InProgress() && r.Drain
}

// running reports whether an upgrade or rollback is in progress.
func (c *drainCluster) running() bool { return c.record.run.Status == tracking.Working }

// hasNewProcess reports whether member i has restarted since its permission in a drain or rolling restart.
func (c *drainCluster) hasNewProcess(i int) bool {
	t := c.restartTurn(i)
	return Permitted(t) && t.OldBoot != runningBoots[i] && !c.members[i].down
}

// anyRestarting reports whether a member has decided to restart itself, and has yet to exit.
func (c *drainCluster) anyRestarting() bool {
	for _, m := range c.members {
		if m.restartsInto != noVersion {
			return true
		}
	}
	return false
}
