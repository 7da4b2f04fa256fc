package journal

import (
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/observation"
)

// A Bake is the state of an accepted binary's observation; see package bake. That binary writes it on acceptance, so
// the previous one need not support it. The zero value means no observation. A Bake without a Time is a watch: the part
// of the observation that is no bake time.
type Bake struct {
	Run     string         `json:"run"` // ID of the run; if runs continued one another, of the first
	Version string         `json:"version"`
	Program archive.Digest `json:"program"`

	Time   time.Duration `json:"time"`
	Left   time.Duration `json:"left"`   // Time, less the time served since the run; negative after both
	Lapses time.Time     `json:"lapses"` // latest end, however long the server was down

	Analyzed bool `json:"analyzed,omitempty"` // the run has not skipped canary analysis
	Restored bool `json:"restored,omitempty"` // the run is a rollback

	Limit    int    `json:"limit"` // number of crashes that causes a rollback
	ArgsSum  string `json:"args_sum"`
	WasReady bool   `json:"was_ready,omitempty"` // the previous binary was ready, so this one must be too

	Running     bool `json:"running,omitempty"` // if still set at startup, the last process crashed
	Killed      bool `json:"killed,omitempty"`  // put-back has killed the last process, and no other has started
	WatchdogPID int  `json:"watcher,omitempty"` // PID of the server's watchdog
	WitnessPID  int  `json:"witness,omitempty"` // PID of a watchdog that only notes how the server exits
	Crashes     int  `json:"crashes,omitempty"`

	Panics     int       `json:"panics,omitempty"`     // how many of Crashes were panics
	Unknown    int       `json:"unknown,omitempty"`    // how many of Crashes were exits of unknown cause in a watch
	CrashedAt  time.Time `json:"crashed_at,omitzero"`  // the last crash
	Crashing   bool      `json:"crashing,omitempty"`   // the crashes have raised the alarm, and it has not recovered
	Recovering bool      `json:"recovering,omitempty"` // no process has stayed healthy since the last crash

	Process string `json:"process,omitempty"` // the process that set Running; its own exec is no crash

	// Restarted is the ID of a process that has left for a rolling restart in the bake time. Until a later process has
	// stayed ready, the bake time stands still, and no failure counts, since a changed setting may be the cause.
	Restarted string `json:"restarted,omitempty"`

	Leader   Leadership    `json:"leader,omitzero"`
	Snapshot SnapshotTrial `json:"snapshot,omitzero"`

	// NoRollback and Barred are reasons why the machine must not roll back. A starting process cannot ask the
	// application, so the running server keeps NoRollback up to date. Barred is found at startup and is permanent.
	NoRollback string `json:"no_way,omitempty"`
	Barred     string `json:"barred,omitempty"`
	Vouched    bool   `json:"vouched,omitempty"` // as in consequence.Case; kept up to date like NoRollback

	Return Return `json:"return,omitzero"`

	Failed   string `json:"failed,omitempty"` // why the machine rolled back automatically
	Alarm    string `json:"alarm,omitempty"`
	Notified string `json:"notified,omitempty"` // ID of the last notification
	Over     bool   `json:"over,omitempty"`     // the observation has ended
}

// Active reports whether the observation, or the rollback that it has caused, has neither ended nor expired.
func (b Bake) Active() bool { return b.Run != "" && !b.Over && time.Now().Before(b.Lapses) }

// Observation returns whether the accepted binary is still observed, and in which phase.
func (b Bake) Observation() observation.State {
	if !b.Active() || b.Failed != "" {
		return observation.State{}
	}
	return observation.Of(observation.Facts{
		BakeTime: b.Time,
		SinceRun: b.Time - b.Left,
		Analyzed: b.Analyzed,
		Crashing: b.Crashing,
		Alarmed:  b.Alarm != "",
	})
}

// Watches reports whether version is still observed after its acceptance.
func (b Bake) Watches(version string) bool { return b.Version == version && b.Observation().Observed }

// CrashFailure returns the reason to roll back an accepted binary that has crashed too often, and otherwise the zero
// Failure.
func (b Bake) CrashFailure() Failure {
	var why Failure
	switch {
	case b.Leader.Crashes >= limits.MaxLeaderCrashes:
		why = CauseCrashes.Failure("crashed %d times as the leader", b.Leader.Crashes)
	case b.Crashes >= b.Limit:
		why = CauseCrashes.Failure("crashed %d times %s", b.Crashes, b.Period())
	default:
		return Failure{}
	}

	if b.Unknown > 0 {
		return why.InDoubt(b.DescribeUnknown())
	}
	return why
}

// DescribeUnknown says how many of the crashes had an unknown cause.
func (b Bake) DescribeUnknown() string {
	return humanize.Count(b.Unknown, "exit", "exits") + " had an unknown cause"
}

// RunOfUnknownExits returns the ID of the run in which the binary has crashed as the leader or in a snapshot, if some of
// its exits had an unknown cause. Otherwise it returns "".
func (b Bake) RunOfUnknownExits() string {
	switch {
	case b.Unknown == 0:
		return ""
	case b.Leader.Crashes > 0:
		return b.Leader.Run
	case b.Snapshot.Crashed:
		return b.Snapshot.Run
	}
	return ""
}

// IsWatch reports whether the accepted binary is observed without a bake time, or after it.
func (b Bake) IsWatch() bool { return b.Run != "" && b.Time == 0 }

// CountsEveryExit reports whether an exit counts as a crash even if its process has never been healthy.
func (b Bake) CountsEveryExit() bool { return !b.IsWatch() && b.Restarted == "" }

// Period returns a phrase that names the monitoring period, for the end of a message.
func (b Bake) Period() string {
	if b.IsWatch() {
		return "after its trial"
	}
	return "in its bake time"
}

// CountExit records that the last process has ended without announcing it, and reports whether that counts as a crash.
func (b *Bake) CountExit(exit crashlog.Exit) (crashed bool) {
	crashed = b.exitIsCrash(exit)

	if crashed && b.Snapshot.Taking { // a crash during a snapshot is blamed on the snapshot code
		b.Snapshot.Crashed = true
	}
	b.Snapshot.Taking = false
	b.Running = false
	b.Recovering = crashed
	if !crashed {
		return false
	}

	b.Crashes++
	b.CrashedAt = time.Now().UTC()
	if exit == crashlog.ExitPanic {
		b.Panics++
	}
	if exit == crashlog.ExitUnknown && b.IsWatch() {
		// This exit, outside a bake time, may have been intended. The count lets a later failure state that doubt.
		b.Unknown++
	}
	if b.Leader.Leads { // crashes as the leader have their own limit
		b.Leader.Crashes++
	}

	crash := consequence.Case{Finding: consequence.Crash, Phase: b.Observation().Phase}
	b.Crashing = b.Alarming() && crash.Action() == consequence.Alarm
	return true
}

// exitIsCrash reports whether exit counts as a crash. Every exit does, except one after a stop signal, or a clean one
// in a watch (an observation outside the bake time). Even an exit of unknown cause counts, because most kernels and
// supervisors hide the status of a real crash.
func (b *Bake) exitIsCrash(exit crashlog.Exit) bool {
	cleanInWatch := exit == crashlog.ExitClean && b.IsWatch()
	return exit != crashlog.ExitRequested && !cleanInWatch
}

// ExpectKill records that put-back is about to kill the server to restore its data. That is no crash, but the watchdog
// still restarts the server.
func (j *Journal) ExpectKill() {
	j.Bake.Killed = j.Bake.Active()
	j.Bake.Running = false
	j.Bake.Recovering = false
	j.Setback.Running = false
}

// Alarming reports whether the crashes have been enough for an alarm.
func (b Bake) Alarming() bool {
	firstCrashIsLimit := b.Crashes == 1 && b.Limit == 1
	return b.Panics > 0 || b.Crashes >= limits.AlarmCrashes || firstCrashIsLimit
}

// Fail records why the machine is rolling back an accepted binary.
func (b *Bake) Fail(why string) {
	b.blameLastCrashOnLeadership()

	switch {
	case b.Restored:
		// A rollback has failed. End the observation, since the other members must not follow.
		b.Lapses = time.Time{}
	case b.Observation().Late:
		// After the run, a watch becomes a failed bake time, for which the other members roll back too.
		b.Time = limits.ObservationTime
		b.Left = limits.ObservationTime
	case b.IsWatch():
		// During the run, a watch ends, and the run fails.
		b.Lapses = time.Time{}
	}
	b.Failed = why
}

// blameLastCrashOnLeadership records a failure as the leader, if the crash that has reached Limit was the first in that
// role. A run waits for a second one before it rolls back all members, and this machine will not supply that.
func (b *Bake) blameLastCrashOnLeadership() {
	asLeader := &b.Leader
	lastCrashAsLeader := b.Crashes >= b.Limit && asLeader.Leads && asLeader.Crashes > 0
	alreadyFailed := asLeader.Failure != "" || asLeader.Crashes >= limits.MaxLeaderCrashes
	if lastCrashAsLeader && !alreadyFailed {
		crashes := humanize.Count(b.Crashes, "time", "times")
		asLeader.Failure = "crashed " + crashes + " " + b.Period() + ", the last time as the leader"
	}
}

// HasRemoved reports whether the machine has rolled back from version because that failed in its observation.
func (b Bake) HasRemoved(version string) bool {
	return b.Failed != "" && !b.Over && b.Version == version
}

// OfServer reports whether the bake time is in progress and args match the server's command line. Other starts of the
// binary are subcommands, whose exits are not crashes.
func (b Bake) OfServer(args []string) bool {
	server := Guard{ArgsSum: b.ArgsSum}
	return b.Active() && server.OfServer(args)
}

// Bakes reports whether crashes of the installed binary count against its bake time.
func (j Journal) Bakes() bool {
	if !j.Bake.Active() {
		return false
	}

	// They still count while the next turn is only preparing, or a server that can no longer start would never roll
	// back.
	return j.Idle() || j.Phase == PhaseClaimed
}
