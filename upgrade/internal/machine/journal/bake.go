package journal

import (
	"time"

	"github.com/leaderlast/leaderlast/archive"
)

// A Bake is the time after an upgrade in which the accepted binary is still watched: see package bake. That binary
// writes it when it is accepted, so the one before need not know of it. The zero Bake is none. One without a
// Time is a watch: it only counts crashes, and lasts until its run has ended.
type Bake struct {
	Run     string         `json:"run"` // the first of those that went on with one another
	Version string         `json:"version"`
	Program archive.Digest `json:"program"`

	Time   time.Duration `json:"time"`
	Left   time.Duration `json:"left"`   // in which the server runs
	Lapses time.Time     `json:"lapses"` // it is over then, however long the server was down

	Limit    int    `json:"limit"` // of crashes
	ArgsSum  string `json:"args_sum"`
	WasReady bool   `json:"was_ready,omitempty"` // the binary before was, so this one has to be

	Running bool `json:"running,omitempty"` // a start that finds this counts a crash
	Watcher int  `json:"watcher,omitempty"` // the process that the server has started to watch it
	Crashes int  `json:"crashes,omitempty"`

	Process string `json:"process,omitempty"` // that has set Running: its next start is an exec, and no crash

	Leader Leadership `json:"leader,omitzero"`

	// Why the machine may not go back. A start cannot ask the application, so the running server keeps NoWay up to
	// date. Barred is what a start has found itself, and stays.
	NoWay  string `json:"no_way,omitempty"`
	Barred string `json:"barred,omitempty"`

	Failed   string `json:"failed,omitempty"` // why the machine has gone back by itself
	Alarm    string `json:"alarm,omitempty"`
	Notified string `json:"notified,omitempty"` // ID of the last notice
	Over     bool   `json:"over,omitempty"`     // only Alarm is still of use
}

// Active reports whether the bake time goes on.
func (b Bake) Active() bool { return b.Run != "" && !b.Over && time.Now().Before(b.Lapses) }

// Watches reports whether the bake time goes on for a process of that version.
func (b Bake) Watches(version string) bool {
	return b.Active() && b.Failed == "" && b.Version == version
}

// Crashing returns the failure of a binary that has crashed too often, and otherwise the zero Failure.
func (b Bake) Crashing() Failure {
	switch {
	case b.Leader.Crashes >= MaxLeaderCrashes:
		return CauseCrashes.Failure("crashed %d times as the leader", b.Leader.Crashes)
	case b.Crashes >= b.Limit:
		return CauseCrashes.Failure("crashed %d times %s", b.Crashes, b.Period())
	}
	return Failure{}
}

// IsWatch reports whether b lasts only until its run has ended.
func (b Bake) IsWatch() bool { return b.Run != "" && b.Time == 0 }

// Period says when b is, for the end of a sentence.
func (b Bake) Period() string {
	if b.IsWatch() {
		return "after its trial"
	}
	return "in its bake time"
}

// CountCrash counts the end of the last process.
func (b *Bake) CountCrash() {
	if b.Crashes++; b.Leader.Leads {
		b.Leader.Crashes++
	}
}

// Fail notes that the machine rolls back. A watch lapses with that, or a released binary would take it for a bake
// time, and roll all members back.
func (b *Bake) Fail(why string) {
	if b.Failed = why; b.IsWatch() {
		b.Lapses = time.Time{}
	}
}

// OfServer reports whether the bake time goes on, and args are those of the server.
func (b Bake) OfServer(args []string) bool {
	return b.Active() && (&Guard{ArgsSum: b.ArgsSum}).OfServer(args)
}

// Bakes reports whether the crashes of the binary in place count. They also do while the next turn only prepares, or a
// server that can no longer start would never go back.
func (j Journal) Bakes() bool { return j.Bake.Active() && (j.Idle() || j.Phase == PhaseClaimed) }
