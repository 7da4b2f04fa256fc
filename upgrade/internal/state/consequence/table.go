// Package consequence decides what follows from a fault of a new binary: waiting, stepping aside, the alarm or a
// rollback. It is pure, so a starting process and the watchdog get the same answers as a running server.
//
// The monitors decide whether there is a [Finding], package reversal whether a rollback is allowed, and package
// response carries out the [Action]. docs/guides/protection.md shows the table.
package consequence

import "slices"

// A Finding is a kind of fault.
type Finding int

// The findings, by the monitor that reports them.
const (
	None Finding = iota

	// The traffic.
	Suspicion    // a few requests have failed or are overdue, and none has succeeded since
	Outage       // successful responses, or those of a health path, have stopped with the restart
	Unserved     // an outage of routes that the binary has never served, and that its trial could not test
	Degradation  // worse service of any other kind, an outage that began later, or a replica in doubt
	FirstFailure // the first request has failed
	FailsHere    // a route without a baseline only fails on this member
	FailsOnAll   // that route only fails on all members

	// The Ready hook.
	Relapse      // the binary has been ready, and no longer is
	Flapping     // it is not ready for most of the time, but is in between
	StaysUnready // it has not been ready for too long

	// Crashes.
	Crash         // a panic or a second crash
	KeepsCrashing // StartLimit crashes

	// The replica.
	Divergence // it applies the log differently from the others

	// The leader's trial.
	LeaderFails  // it hangs as the leader, or its successful responses have stopped with the election
	LeaderOutage // its clients or its followers have any other outage

	// The feed.
	Withdrawn // the release is under an alarm, and its publisher has withdrawn it
)

// A Phase is a part of a binary's life on one member.
type Phase int

// The phases. A binary without a journal is Unobserved.
const (
	Unobserved Phase = iota
	Trial
	Run      // it is accepted, and other members upgrade
	BakeTime // includes the run, if that has a bake time
	Watch    // the rest of the observation

	phases = iota
)

// A Setup is the way in which a server is deployed.
type Setup int

// The setups.
const (
	Standalone Setup = iota
	Cluster
	Fleet
)

// A Case is a finding with its circumstances.
type Case struct {
	Finding Finding
	Phase   Phase
	Setup   Setup

	Restored   bool // a rollback has installed the binary
	Reversible bool // an automatic rollback is allowed
	Vouched    bool // a hook of the application confirms that the previous binary can use the data
	Standby    bool // the previous version still runs, and could take the clients or the leadership
}

// An Action is what follows from a Case.
type Action int

// The actions. Each but Wait shows in the status.
const (
	Wait      Action = iota
	StepAside        // leave the clients to the standby; a leader returns leadership, and raises the alarm
	Alarm
	RollBack
)

// A cell of the table is an Action, together with its conditions and what happens without them.
type cell int

const (
	wait         cell = iota
	aside             // StepAside if there is a standby and a rollback is allowed, and otherwise Wait
	asideOrAlarm      // likewise, but otherwise Alarm
	alarm
	back          // RollBack if that is allowed, and otherwise Alarm
	backIfVouched // likewise, and a hook must vouch for the data, which the application may have changed by now
)

// A row has the consequences of one Finding.
type row struct {
	cells [phases]cell

	// sparesRollbacks means that the finding neither undoes a rollback nor makes it step aside. The newer version was
	// left for a reason, and the older one may lack routes.
	sparesRollbacks bool

	waitsIn []Setup // where the finding has no consequence
}

// in returns the cells of a row, in the order of a binary's life.
func in(trial, run, bakeTime, watch, unobserved cell) [phases]cell {
	return [phases]cell{Trial: trial, Run: run, BakeTime: bakeTime, Watch: watch, Unobserved: unobserved}
}

// row returns the row of f. This is the table.
func (f Finding) row() row {
	switch f {
	case Suspicion, Relapse:
		return row{cells: in(aside, wait, wait, wait, wait), sparesRollbacks: true}
	case Outage:
		return row{cells: in(back, alarm, alarm, alarm, wait), sparesRollbacks: true}
	case Unserved:
		return row{cells: in(back, back, back, alarm, wait), sparesRollbacks: true}
	case Degradation, FailsOnAll:
		return row{cells: in(alarm, alarm, alarm, alarm, wait)}
	case FirstFailure:
		// The operator of a single server has no other member whose turn would show the fault.
		return row{cells: in(alarm, wait, wait, wait, wait), waitsIn: []Setup{Cluster, Fleet}}
	case FailsHere:
		// In a cluster, the member's role may decide which routes it serves.
		return row{cells: in(alarm, alarm, alarm, alarm, wait), waitsIn: []Setup{Cluster}}

	case Flapping:
		return row{cells: in(wait, wait, alarm, wait, wait)}
	case StaysUnready:
		return row{cells: in(back, wait, back, wait, wait)}

	case Crash:
		return row{cells: in(wait, alarm, alarm, alarm, wait)}
	case KeepsCrashing:
		return row{cells: in(back, back, back, backIfVouched, wait)}

	case Divergence:
		return row{cells: in(back, alarm, alarm, alarm, wait)}

	case LeaderFails:
		return row{cells: in(aside, back, back, asideOrAlarm, wait)}
	case LeaderOutage:
		return row{cells: in(wait, asideOrAlarm, asideOrAlarm, asideOrAlarm, wait)}

	case Withdrawn:
		return row{cells: in(wait, back, back, backIfVouched, backIfVouched), sparesRollbacks: true}
	}
	return row{}
}

// Action returns what follows from c.
func (c Case) Action() Action {
	row := c.Finding.row()
	if slices.Contains(row.waitsIn, c.Setup) {
		return Wait
	}

	spared := c.Restored && row.sparesRollbacks
	mayRollBack := c.Reversible && !spared
	mayStepAside := mayRollBack && c.Standby

	switch row.cells[c.Phase] {
	case aside:
		return either(mayStepAside, StepAside, Wait)
	case asideOrAlarm:
		return either(mayStepAside, StepAside, Alarm)
	case alarm:
		return Alarm
	case back:
		return either(mayRollBack, RollBack, Alarm)
	case backIfVouched:
		return either(mayRollBack && c.Vouched, RollBack, Alarm)
	}
	return Wait
}

// either returns preferred if it is allowed, and otherwise fallback.
func either(allowed bool, preferred, fallback Action) Action {
	if allowed {
		return preferred
	}
	return fallback
}
