package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// monitorInterval is the monitor's polling interval.
const monitorInterval = 8 * time.Millisecond

// A monitor observes the processes and files of a fleet from outside. A member counts as up while it holds the lock on
// its raft log, which Stop releases and the next binary takes. /proc shows which binary is running.
type monitor struct {
	f      *fleet
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup

	seen  map[string]*seen
	known map[string]string // digests by fileID

	mu        sync.Mutex
	exits     []exit
	execs     []execed
	sightings []sighting
}

// seen is the state of a member's lock at the previous poll.
type seen struct {
	lock    uint64 // inode
	up      bool
	missing int // consecutive polls without the lock
	last    time.Time
}

// ran is the state of a member's binaries at the previous poll.
type ran struct {
	pid    int
	binary string    // identity of the running file
	last   time.Time // when that was seen last
	file   string    // identity of the file at the path
	mode   fs.FileMode
}

// An exit records that a member released its log, although the test had not disturbed it.
type exit struct {
	member    string
	last, at  time.Time // when it was last seen up, and first seen down
	others    int       // number of other members that were up
	lastFault time.Time // when the test last disturbed any member
}

// An execed records that a process has switched to another binary.
type execed struct {
	member   string
	last, at time.Time
	binary   string // digest
}

// A sighting is one info response of a member.
type sighting struct {
	member    string
	sent, got time.Time
	nodeInfo
}

func newMonitor(f *fleet) *monitor {
	ctx, cancel := context.WithCancel(context.Background())
	e := &monitor{f: f, ctx: ctx, cancel: cancel, seen: map[string]*seen{}, known: map[string]string{}}
	for _, look := range []func(){e.look, e.pollBinaries()} {
		e.done.Go(func() {
			for ctx.Err() == nil {
				look()
				select {
				case <-time.After(monitorInterval):
				case <-ctx.Done():
				}
			}
		})
	}
	for _, b := range f.boxes {
		e.listen(b)
	}
	return e
}

func (e *monitor) end() { e.cancel(); e.done.Wait() }

// listen polls a member's info continuously.
func (e *monitor) listen(b *box) {
	e.done.Go(func() {
		for e.ctx.Err() == nil {
			sent := time.Now()
			limit, cancel := context.WithTimeout(e.ctx, 4*time.Second)
			i, err := b.info(limit, b.kept)
			cancel()
			if err == nil {
				e.mu.Lock()
				e.sightings = append(e.sightings, sighting{b.id, sent, time.Now(), i})
				e.mu.Unlock()
			}
			select {
			case <-time.After(30 * time.Millisecond):
			case <-e.ctx.Done():
			}
		}
	})
}

// pollBinaries checks the binaries separately from the locks, because reading them is slow.
func (e *monitor) pollBinaries() func() {
	all := map[string]*ran{}
	return func() {
		e.f.mu.Lock()
		boxes, pids := e.f.boxes, []int{}
		for _, b := range boxes {
			pids = append(pids, b.pid)
		}
		e.f.mu.Unlock()
		for i, b := range boxes {
			if all[b.id] == nil {
				all[b.id] = &ran{}
			}
			e.lookAt(b, pids[i], all[b.id])
		}
	}
}

func (e *monitor) look() {
	faults, frozen, pids := map[string]bool{}, map[string]bool{}, map[string]int{} // as of the start of this poll
	e.f.mu.Lock()
	boxes := e.f.boxes
	var lastFault time.Time
	for _, b := range boxes {
		faults[b.id], frozen[b.id], pids[b.id] = !b.fault.IsZero(), b.frozen, b.pid
		if b.fault.After(lastFault) {
			lastFault = b.fault
		}
	}
	e.f.mu.Unlock()
	locks, err := flocks()
	if err != nil {
		e.f.problem("look at locks: %v", err)
		return
	}
	at := time.Now()
	up := 0
	var away []string
	for _, b := range boxes {
		s := e.seen[b.id]
		if s == nil {
			s = &seen{missing: 2} // it has not been up yet
			e.seen[b.id] = s
		}
		if s.lock == 0 {
			if info, err := os.Stat(filepath.Join(b.dir, "data", "raft", "raft.db")); err == nil {
				s.lock = info.Sys().(*syscall.Stat_t).Ino
			}
		}
		// /proc/locks is read in pieces, so an entry can be missed.
		if s.lock != 0 && (locks[s.lock] || opens(pids[b.id], "/"+filepath.Join(b.id, "data", "raft", "raft.db"))) {
			s.missing, s.last = 0, at
		} else {
			s.missing++
		}
		if s.missing < 2 && !frozen[b.id] {
			up++ // includes a member that the test stopped and restarted
		}
		switch {
		case faults[b.id]:
			s.up = false
		case s.missing < 2:
			s.up = true
		default:
			away = append(away, b.id)
		}
	}
	if len(away) > 1 {
		e.f.problem("%v are down at the same time by our own hand", away)
	}
	for _, id := range away {
		if s := e.seen[id]; s.up {
			s.up = false
			e.mu.Lock()
			e.exits = append(e.exits, exit{id, s.last, at, up, lastFault})
			e.mu.Unlock()
			e.f.logf("eye: %s is down", id)
		}
	}
}

// lookAt compares a member's installed and running binaries with those at the previous poll.
func (e *monitor) lookAt(b *box, pid int, s *ran) {
	info, err := os.Stat(b.binary)
	switch {
	case err != nil:
		e.f.problem("%s: no program at its path: %v", b.id, err)
	case fileID(info) != s.file:
		d, info, err := e.digest(b.binary)
		switch {
		case err != nil:
			e.f.problem("%s: read the program: %v", b.id, err)
		case !b.isAllowed(d):
			e.f.problem("%s: neither of the two programs lies at the path, but %s", b.id, d)
		case s.mode != 0 && s.mode != info.Mode():
			e.f.problem("%s: the mode of the program was %v and is %v", b.id, s.mode, info.Mode())
		default:
			e.f.logf("eye: %s has %s at its path", b.id, e.f.versionOf(d))
		}
		if err == nil {
			s.file, s.mode = fileID(info), info.Mode()
		}
	}
	if pid == 0 {
		s.pid = 0
		return
	}
	at, exe := time.Now(), fmt.Sprintf("/proc/%d/exe", pid)
	info, err = os.Stat(exe)
	switch {
	case err != nil:
		return // the process is exiting
	case fileID(info) == s.binary && pid == s.pid:
		s.last = at
		return
	}
	d, info, err := e.digest(exe)
	if err != nil {
		return
	}
	if pid == s.pid {
		e.mu.Lock()
		e.execs = append(e.execs, execed{b.id, s.last, time.Now(), d})
		e.mu.Unlock()
	}
	if !b.isAllowed(d) {
		e.f.problem("%s runs neither of the two programs, but %s", b.id, d)
	}
	e.f.logf("eye: %s runs %s", b.id, e.f.versionOf(d))
	s.pid, s.binary, s.last = pid, fileID(info), time.Now()
}
