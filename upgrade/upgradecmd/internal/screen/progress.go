package screen

import (
	"io"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// An Output is where a reporter writes.
type Output struct {
	Print            func(lines ...string) // to stdout
	Err              io.Writer
	OutView, ErrView func(ahead time.Duration) term.View // with the clock of the server that far ahead
	Resized          func() (c <-chan os.Signal, stop func())
}

// A Reporter shows the progress of a command. There is one for each
// mode. Its methods may be called by several goroutines.
type Reporter interface {
	Doing(text string)                    // shows the current activity; "" clears it
	Done(s Step)                          // reports a completed step of the command
	Sending(sent, total int64, to string) // reports upload progress, after every read
	Status(s api.Status, heard time.Time)
	Line(l tracking.Line) // reports a transcript line, each once and in order
	Lost(o Outage)        // reports a lost connection, and each retry
	Found(o Outage)       // reports that the connection is restored
	Aside(write func())   // calls write, which may use stderr, with the live display cleared
	Close()               // stops the display
}

// A Step is a completed part of a command: a word, a text, and fields for JSON output.
type Step struct {
	Word, Text string
	Fields     map[string]any
	LogOnly    bool // a terminal has shown the step's progress, and needs no permanent line for it
}

// routine reports whether event log lines of the type typ describe normal steps that the terminal display already
// shows, and so need not be printed.
func routine(typ string) bool {
	switch typ {
	case "archive.received", "archive.verified", "run.staging", "run.staged",
		"run.started", "run.finished", "run.failed",
		"member.granted", "member.claimed", "member.prepared",
		"member.restarting", "member.rejoining", "member.accepted", typeProgress:
		return true
	}
	return false
}

// sameWait reports whether a and b give the same cause for an upgrade's waiting, or are both nil, so that each wait is
// logged only once. If the period for which a new binary must stay healthy (Soaking) is prolonged, which changes Owner,
// it counts as a new wait, because the announced length no longer holds.
func sameWait(a, b *tracking.Waiting) bool {
	if a == nil || b == nil {
		return a == b
	}
	sameCause := a.Reason == b.Reason && a.Member == b.Member && a.Gate == b.Gate
	reworded := a.Owner != b.Owner || a.Message != b.Message
	prolonged := a.Reason == reasons.Soaking && reworded
	return sameCause && !prolonged
}

// Silent is the reporter of --progress=none.
type Silent struct{}

// Doing discards the current activity; --progress=none shows no progress.
func (Silent) Doing(string) {}

// Done discards the report of a completed step.
func (Silent) Done(Step) {}

// Sending discards the progress of an upload.
func (Silent) Sending(int64, int64, string) {}

// Status discards a status update.
func (Silent) Status(api.Status, time.Time) {}

// Line discards a line of the upgrade's event log.
func (Silent) Line(tracking.Line) {}

// Lost discards the report of a lost connection.
func (Silent) Lost(Outage) {}

// Found discards the report of a restored connection.
func (Silent) Found(Outage) {}

// Aside calls write, which prints a message. There is no progress display to clear first.
func (Silent) Aside(write func()) { write() }

// Close does nothing, because there is no progress display to stop.
func (Silent) Close() {}

// A meter measures the rate of an upload over its last seconds, so that neither
// a slow start nor an old burst misleads.
type meter struct {
	began time.Time
	marks []mark // a tenth of a second apart or more
	now   mark
}

type mark struct {
	at   time.Time
	sent int64
}

const meterWindow = 5 * time.Second

// add records that sent bytes have been uploaded by now, and drops samples outside the window.
func (m *meter) add(now time.Time, sent int64) {
	m.now = mark{now, sent}
	if m.began.IsZero() {
		m.began = now
	}
	if n := len(m.marks); n > 0 && now.Sub(m.marks[n-1].at) < 100*time.Millisecond {
		return
	}
	m.marks = append(m.marks, m.now)
	for len(m.marks) > 2 && now.Sub(m.marks[1].at) >= meterWindow {
		m.marks = m.marks[1:]
	}
}

// rate returns bytes per second; 0 if that is not known yet. The rate falls while
// nothing is sent.
func (m *meter) rate(now time.Time) float64 {
	if len(m.marks) == 0 {
		return 0
	}
	first := m.marks[0]
	if span := now.Sub(first.at).Seconds(); span >= 0.2 {
		return float64(m.now.sent-first.sent) / span
	}
	return 0
}
