package guard

import "time"

// LifeEnv tells a program that it is watched: "<descriptor>:<pid of the
// watcher>:<pid that is watched>".
const LifeEnv = "LEADERLAST_LIFE"

// A Message is what a server says to the process that watches it.
type Message byte

const (
	MsgExec     Message = 'g' // the next program takes its place now
	MsgBooted   Message = 'b' // it has come to Boot, and watches itself from here on
	MsgExtend   Message = 'w' // its time is up, and it leaves itself alone
	WordReturns Message = 'r' // it puts the one before back by itself
	WordOver    Message = 'o' // nothing is to be watched any more

	// In the bake time, MsgHeartbeatsOn says that WordBeat follows at every BeatInterval, until WordGoes.
	MsgHeartbeatsOn Message = 'a'
	MsgHeartbeat    Message = 'h'

	// MsgSockets comes with copies of the sockets, and is followed by the line
	// of the environment that says what they are. The server that has started the watcher
	// says it, right before the next program takes its place.
	MsgSockets Message = 'l'
	// MsgReportsClosed says, before WordBooted, that this program will tell which of them it has
	// closed: WordClosed + n is the one that the watcher has named as number n.
	MsgReportsClosed Message = 't'
	MsgClosed        Message = 0x80
)

// The watcher answers with replyReady, and names the sockets it holds with ReplyHolds,
// once the server has come to Boot: a line of their inodes follows. Servers of earlier
// versions ignore that.
const (
	replyReady = '.'
	ReplyHolds = 'h'
)

// FirstSocketFD is the descriptor from which on a watcher has the sockets: above all that
// it opens itself.
const FirstSocketFD = 128

// PollInterval is how often it is looked at which sockets a program has closed.
const PollInterval = 100 * time.Millisecond

// BeatInterval is the time between two heartbeats.
const BeatInterval = time.Second

const (
	// watchdogExitTimeout is ample for a watcher to end that was told to.
	watchdogExitTimeout = 5 * time.Second
	// RollbackTimeout is ample for a program that puts the one before back by itself.
	RollbackTimeout = time.Minute
)

// reportBoot tells the watcher, if there is one, that this program has come to Boot,
// and whether it is on trial or in its bake time.
func (s *Started) reportBoot() {
	endProbeSignals()
	if s.UpgradedFrom == "" && !s.Baking() {
		s.Life.Over()
		return
	}
	s.Life.Say(MsgReportsClosed)
	s.Life.Say(MsgBooted)
	if s.UpgradedFrom == "" {
		s.Life.StartHeartbeats()
	}
}
