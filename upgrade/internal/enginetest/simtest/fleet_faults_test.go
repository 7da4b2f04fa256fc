package simtest

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// fleetFaults holds the state of fault injection in a simulated fleet.
type fleetFaults struct {
	faultsLeft   int // faults still to inject
	activeFaults int // temporary faults in effect
	away         bool
}

// injectFault may inject a random fault. It is called at each change of the run, and every few seconds.
func (f *fleetSim) injectFault() {
	if there := f.serversWhere(func(s *server) bool { return !s.gone }); len(there) <= max(2, f.needed.of(len(there))) && f.rng.IntN(20) == 0 {
		f.add() // the platform eventually replaces lost servers
	}
	if f.faultsLeft == 0 || len(f.goals) == 0 || f.rng.IntN(16) > 0 {
		return
	}
	f.faultsLeft--
	s := f.victim()
	switch kind := f.rng.IntN(13); {
	case kind < 2 || s == nil:
		f.note("", "a server is added")
		f.add()
	case kind < 4:
		f.scaleIn(s)
	case kind < 6:
		f.kill(s)
	case kind < 7:
		f.note(s.id, "crashes")
		if s.proc != nil {
			s.proc.restartAfter(f.lasts())
		}
	case kind < 10:
		f.freeze(s, kind == 9)
	case kind < 12 || f.waves != nil: // the counts of a waveJudge cannot handle lost commits
		f.outage(func() {})
	default:
		f.failOver()
	}
}

// victim picks the member in its turn, the coordinator, or a random one. It returns nil if that one already has a
// fault.
func (f *fleetSim) victim() *server {
	s := draw(f, f.servers...)
	switch n := f.rng.IntN(4); {
	case n < 2 && len(f.run.Turns) > 0:
		s = f.server(f.run.Turns[n*(len(f.run.Turns)-1)].Member)
	case n == 2 && f.run.Leader != "":
		s = f.server(f.run.Leader)
	}
	if s.gone || s.proc != nil && s.proc.cutOff {
		return nil
	}
	return s
}

// lasts returns a random duration for a fault: below the heartbeat timeout, below the eviction time, or longer.
func (f *fleetSim) lasts() time.Duration {
	return f.between(time.Second, draw(f, fleetSilence, fleetEvict, 2*fleetEvict))
}

// until counts a fault as active for d, and then calls end.
func (f *fleetSim) until(d time.Duration, end func()) {
	f.activeFaults++
	f.after(d, func() {
		f.activeFaults--
		end()
	})
}

// scaleIn removes a server gracefully, as SIGTERM does.
func (f *fleetSim) scaleIn(s *server) {
	p := s.proc
	if p == nil {
		f.kill(s)
		return
	}
	f.note(s.id, "is scaled in")
	s.gone = true
	f.all.Go(func() {
		p.started.AskedToEnd()
		p.cancel()
	})
}

func (f *fleetSim) kill(s *server) {
	f.note(s.id, "is killed for good")
	s.gone = true
	if s.proc != nil {
		s.proc.die()
	}
}

// freeze ends the heartbeats of s for a while. Its calls hang meanwhile, or fail if it is only cut off.
func (f *fleetSim) freeze(s *server, onlyCutOff bool) {
	p := s.proc
	if p == nil {
		return
	}
	thawed := make(chan struct{})
	if onlyCutOff {
		f.note(s.id, "is cut off")
	} else {
		f.note(s.id, "is frozen")
		p.thawed = thawed
	}
	p.cutOff = true
	p.handle.SetAway(true)
	f.until(f.lasts(), func() {
		f.log.add(s.id, "goes on")
		p.cutOff, p.thawed = false, nil
		p.handle.SetAway(p.dead)
		close(thawed)
	})
}

// outage makes the backend unreachable for a while, and calls meanwhile during that time.
func (f *fleetSim) outage(meanwhile func()) {
	if f.away {
		return
	}
	f.note("", "the backend is away")
	f.away = true
	f.backend.SetAway(true)
	meanwhile()
	f.until(f.lasts(), func() {
		f.log.add("", "the backend is back")
		f.away = false
		f.backend.SetAway(false)
	})
}

// failOver is an outage after which the commits of the last seconds are lost.
func (f *fleetSim) failOver() {
	restore, run := f.backend.Backup(), f.run
	f.until(f.between(time.Second, 15*time.Second), func() {
		if f.losses == 0 {
			f.loseCommits(restore, run)
		}
	})
}

// loseCommits is an outage in which restore reverts the backend to the time at which it had run.
func (f *fleetSim) loseCommits(restore func(), run runstate.Run) {
	f.outage(func() {
		f.note("", "commits are lost")
		restore()
		f.rewind(run)
	})
}

// inTrial reports whether the member of t has been permitted to restart, and was not accepted yet.
func inTrial(t tracking.Turn) bool {
	return slices.Contains([]tracking.State{tracking.Restarting, tracking.Rejoining}, t.State)
}
