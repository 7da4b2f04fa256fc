package journal

import (
	"time"

	"github.com/leaderlast/leaderlast/archive"
)

// A Bake is the state of the bake time, in which an accepted binary is still monitored; see package bake. That binary
// writes it on acceptance, so the previous one need not support it. The zero value means no bake time. A Bake without a
// Time is a watch, which only counts crashes and lasts until its run ends.
type Bake struct {
	Run     string         `json:"run"` // ID of the run; if runs continued one another, of the first
	Version string         `json:"version"`
	Program archive.Digest `json:"program"`

	Time   time.Duration `json:"time"`
	Left   time.Duration `json:"left"`   // remaining time, counted only while the server runs
	Lapses time.Time     `json:"lapses"` // latest end, however long the server was down

	Limit    int    `json:"limit"` // number of crashes that causes a rollback
	ArgsSum  string `json:"args_sum"`
	WasReady bool   `json:"was_ready,omitempty"` // the previous binary was ready, so this one must be too

	Running     bool `json:"running,omitempty"` // if still set at startup, the last process crashed
	WatchdogPID int  `json:"watcher,omitempty"` // PID of the server's watchdog
	Crashes     int  `json:"crashes,omitempty"`

	Process string `json:"process,omitempty"` // the process that set Running; its own exec is no crash

	Leader Leadership `json:"leader,omitzero"`

	// NoRollback and Barred are reasons why the machine must not roll back. A starting process cannot ask the
	// application, so the running server keeps NoRollback up to date. Barred is found at startup and is permanent.
	NoRollback string `json:"no_way,omitempty"`
	Barred     string `json:"barred,omitempty"`

	Failed   string `json:"failed,omitempty"` // why the machine rolled back automatically
	Alarm    string `json:"alarm,omitempty"`
	Notified string `json:"notified,omitempty"` // ID of the last notification
	Over     bool   `json:"over,omitempty"`     // the bake time has ended; only Alarm is still relevant
}

// Active reports whether the bake time, in which an accepted binary is still monitored for failures, is in progress.
func (b Bake) Active() bool { return b.Run != "" && !b.Over && time.Now().Before(b.Lapses) }

// Watches reports whether version is still being monitored after its acceptance: its bake time is in progress, and it
// has not failed.
func (b Bake) Watches(version string) bool {
	return b.Active() && b.Failed == "" && b.Version == version
}

// Crashing returns the reason to roll back an accepted binary that has crashed too often, and otherwise the zero
// Failure.
func (b Bake) Crashing() Failure {
	switch {
	case b.Leader.Crashes >= MaxLeaderCrashes:
		return CauseCrashes.Failure("crashed %d times as the leader", b.Leader.Crashes)
	case b.Crashes >= b.Limit:
		return CauseCrashes.Failure("crashed %d times %s", b.Crashes, b.Period())
	}
	return Failure{}
}

// IsWatch reports whether the accepted binary is monitored only for crashes, and only until the cluster's upgrade ends,
// rather than for a fixed bake time.
func (b Bake) IsWatch() bool { return b.Run != "" && b.Time == 0 }

// Period returns a phrase that names the monitoring period, for the end of a message.
func (b Bake) Period() string {
	if b.IsWatch() {
		return "after its trial"
	}
	return "in its bake time"
}

// CountCrash records a crash of the last process, and also counts it as a leader's crash if that process may have been
// the leader. Crashes as the leader have their own limit for a rollback.
func (b *Bake) CountCrash() {
	b.Crashes++
	if b.Leader.Leads {
		b.Leader.Crashes++
	}
}

// Fail records why the machine is rolling back an accepted binary. If crashes were only being counted until the end of
// the run (IsWatch), it also ends that period. Older library versions would mistake it for a failed bake time, and roll
// back all members.
func (b *Bake) Fail(why string) {
	b.Failed = why
	if b.IsWatch() {
		b.Lapses = time.Time{}
	}
}

// OfServer reports whether the bake time is in progress and args match the server's command line. Other starts of the
// binary are subcommands, whose exits are not crashes.
func (b Bake) OfServer(args []string) bool {
	return b.Active() && (&Guard{ArgsSum: b.ArgsSum}).OfServer(args)
}

// Bakes reports whether crashes of the installed binary count against its bake time. They still count while the next
// turn is only preparing, or a server that can no longer start would never roll back.
func (j Journal) Bakes() bool { return j.Bake.Active() && (j.Idle() || j.Phase == PhaseClaimed) }
