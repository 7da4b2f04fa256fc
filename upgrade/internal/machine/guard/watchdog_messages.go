package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// WatchdogEnv passes the link to the watchdog across an exec: "<descriptor>:<watchdog's pid>:<server's pid>".
const WatchdogEnv = "LEADERLAST_LIFE"

// A Message is a byte that a server sends to its watchdog.
type Message byte

const (
	MsgExec        Message = 'g' // the server is about to exec the next binary
	MsgBooted      Message = 'b' // the new binary has reached Boot, and now guards itself
	MsgExtend      Message = 'w' // the guard has extended the deadline
	MsgRollingBack Message = 'r' // the server is rolling itself back
	MsgDismiss     Message = 'o' // the watchdog should exit

	// In the observation, MsgHeartbeatsOn announces a MsgHeartbeat every BeatInterval, until MsgExec.
	MsgHeartbeatsOn Message = 'a'
	MsgHeartbeat    Message = 'h'

	// MsgSockets carries copies of the sockets, and is followed by a line with the environment entry that describes
	// them. The server that started the watchdog sends it just before its exec.
	MsgSockets Message = 'l'
	// MsgReportsClosed, sent before MsgBooted, announces that this binary reports the sockets that it closes. MsgClosed
	// + n reports socket number n of the watchdog's list.
	MsgReportsClosed Message = 't'
	MsgClosed        Message = 0x80
)

// The watchdog sends replyReady when it has started. Once the server has reached Boot, it sends ReplyHolds and a line
// with the inodes of its sockets.
const (
	replyReady = '.'
	ReplyHolds = 'h'
)

// FirstSocketFD is the first descriptor at which a watchdog holds sockets. It is above any that the watchdog opens
// itself.
const FirstSocketFD = 128

// PollInterval is the time between checks for sockets that the server has closed, unless it announces those.
const PollInterval = 100 * time.Millisecond

// BeatInterval returns the time between two heartbeats, or two looks at the free descriptors, for a server that may
// fail in those ways for confirm. It is 4 s by default, because each look costs an idle server a wake-up.
func BeatInterval(confirm time.Duration) time.Duration {
	return min(max((confirm/30).Truncate(wait.Routine), time.Second), 2*wait.Routine)
}

const (
	// watchdogExitTimeout limits the wait for a watchdog that was asked to exit.
	watchdogExitTimeout = 5 * time.Second
	// RollbackTimeout is how long the watchdog waits for a server that is rolling itself back.
	RollbackTimeout = time.Minute
)

// reportBoot notifies the watchdog, if there is one, that this process has reached Boot.
func (s *Started) reportBoot() {
	endProbeSignals() // remove the temporary handler for stop signals that Probe has installed
	if !s.Watchdog.Watched() {
		s.Watchdog.Over() // close the link to a watchdog that has exited, if any
		return
	}

	s.Watchdog.Say(MsgReportsClosed)
	s.Watchdog.Say(MsgBooted)
	if s.UpgradedFrom != "" {
		return // the watchdog monitors the trial
	}
	if s.hasWatchdogOfObservation() {
		s.StartHeartbeats()
		return
	}

	s.prepareLeftoverWatchdog()
}

// prepareLeftoverWatchdog deals with a watchdog that is left from a restart or rollback. That watchdog must not restart
// a server that is stopped before Run, so the stop signals are intercepted.
func (s *Started) prepareLeftoverWatchdog() {
	if s.stopCatching == nil { // they are not intercepted yet
		handleStops := s.interceptStop()
		handleStops()
	}
	s.Watchdog.releaseMissing() // a rollback may have been unable to pass the sockets on
}

// keepsWatchdog reports whether the watchdog that this process has inherited is that of its trial or observation.
func (s *Started) keepsWatchdog() bool {
	return s.UpgradedFrom != "" || s.RestoredOnTrial() || s.hasWatchdogOfObservation()
}

// hasWatchdogOfObservation reports whether this binary is observed, and has inherited the watchdog for that.
func (s *Started) hasWatchdogOfObservation() bool {
	return s.Observed() && s.Watchdog.Is(s.Journal.Now().Bake.WatchdogPID)
}

// Runs records that the application has finished its startup, and called Run.
func (s *Started) Runs() {
	s.Trial.Runs()

	// Dismiss the watchdog of a restart or rollback. It stays until now because the application may refuse to run in
	// a process that it has run in before, as when it finds its own PID file.
	if !s.keepsWatchdog() {
		s.Watchdog.Over()
	}
	s.LeaveSignals()
}

// StartHeartbeats shows the watchdog that this process is not frozen, until the watchdog exits. It may be called again.
func (s *Started) StartHeartbeats() {
	s.Watchdog.startHeartbeats(BeatInterval(s.Journal.Now().ConfirmTimeout()))
}
