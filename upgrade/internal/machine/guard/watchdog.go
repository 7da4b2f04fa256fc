package guard

import "time"

// LifeEnv tells a program that it is watched: "<descriptor>:<pid of the
// watcher>:<pid that is watched>".
const LifeEnv = "LEADERLAST_LIFE"

// A Message is what a server says to the process that watches it.
type Message byte

const (
	WordGoes    Message = 'g' // the next program takes its place now
	WordBooted  Message = 'b' // it has come to Boot, and watches itself from here on
	WordWaits   Message = 'w' // its time is up, and it leaves itself alone
	WordReturns Message = 'r' // it puts the one before back by itself
	WordOver    Message = 'o' // nothing is to be watched any more

	// In the bake time, WordAnnounces says that WordBeat follows at every BeatInterval, until WordGoes.
	WordAnnounces Message = 'a'
	WordBeat      Message = 'h'

	// WordLends comes with copies of the sockets, and is followed by the line
	// of the environment that says what they are. The server that has started the watcher
	// says it, right before the next program takes its place.
	WordLends Message = 'l'
	// WordTells says, before WordBooted, that this program will tell which of them it has
	// closed: WordClosed + n is the one that the watcher has named as number n.
	WordTells  Message = 't'
	WordClosed Message = 0x80
)

// The watcher answers with replyReady, and names the sockets it holds with ReplyHolds,
// once the server has come to Boot: a line of their inodes follows. Servers of earlier
// versions ignore that.
const (
	replyReady = '.'
	ReplyHolds = 'h'
)

// LentFrom is the descriptor from which on a watcher has the sockets: above all that
// it opens itself.
const LentFrom = 128

// LookEvery is how often it is looked at which sockets a program has closed.
const LookEvery = 100 * time.Millisecond

// BeatInterval is the time between two heartbeats.
const BeatInterval = time.Second

const (
	// watchEnd is ample for a watcher to end that was told to.
	watchEnd = 5 * time.Second
	// ReturnBound is ample for a program that puts the one before back by itself.
	ReturnBound = time.Minute
)

// reportBoot tells the watcher, if there is one, that this program has come to Boot,
// and whether it is on trial or in its bake time.
func (s *Started) reportBoot() {
	endProbeSignals()
	if s.UpgradedFrom == "" && !s.Baking() {
		s.Life.Over()
		return
	}
	s.Life.Say(WordTells)
	s.Life.Say(WordBooted)
	if s.UpgradedFrom == "" {
		s.Life.StartHeartbeats()
	}
}
