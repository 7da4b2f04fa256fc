//go:build unix

package watchdog

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// run returns the exit status of a watchdog that did not have to act, or could not.
func (w *watchdog) run(heard <-chan message) int {
	interval := guard.LookEvery
	if w.Bake {
		interval = bakePoll
	}
	look := time.NewTicker(interval)
	defer look.Stop()
	w.allow(w.Stop + w.Confirm + w.margin())
	for {
		select {
		case s, ok := <-heard:
			if !ok { // dead, or another program has closed what it does not know
				heard, w.beats = nil, false
			} else if w.hears(s) {
				return 0
			}
		case sig := <-w.signals.c:
			if w.signals.add(sig, w.server); asksToEnd(sig) {
				if w.lent.release(); w.Bake { // a server that survives it starts another watchdog
					return 0
				}
			}
		case <-look.C:
			if w.letGoOfClosed(); w.Bake && !w.bakes() {
				return 0
			}
			switch {
			case !w.overdue(interval):
			case w.awaitPutBack(): // the server is dead now, or goes on
				w.left = w.frozenLimit()
			case w.Bake:
				return w.endFrozen()
			default:
				return w.end()
			}
		case <-w.server.gone:
			if w.noteDeath(); w.stoppedOnRequest() || !w.lastWords(heard) {
				w.reportHangUp()
				return 0
			}
			if w.Bake {
				return w.restart(fateText(w.fate), false)
			}
			return w.act(w.died(w.fate), false)
		}
	}
}

// allow gives a server on trial that much time from now on.
func (w *watchdog) allow(d time.Duration) {
	if !w.Bake {
		w.left = d
	}
}

// overdue counts one tick, and reports whether the time of the server is up. A ticker drops the ticks of a process that
// is stopped, so Ctrl-Z and a suspended machine do not count. Nor does time in a debugger.
func (w *watchdog) overdue(tick time.Duration) bool {
	debugged, seen := w.server.debugged()
	if debugged || w.Bake && !(seen && w.beats) {
		return false
	}
	w.left -= tick
	return w.left < 0
}

// hears reports whether the word is the last one.
func (w *watchdog) hears(m message) (over bool) {
	switch m.Message {
	case guard.WordLends:
		w.lent.release()
		w.lent = m.lent
	case guard.WordGoes: // it may go on to Boot, which tells; it does not watch itself before that
		w.went, w.booted, w.tells, w.beats = true, false, false, false
		w.allow(w.Confirm)
	case guard.WordTells:
		w.tells = true
	case guard.WordBooted:
		w.booted = true
		if w.tells {
			w.lent.name(w.link)
		}
		w.allow(w.Confirm + w.margin())
	case guard.WordWaits:
		w.allow(w.Confirm + w.margin())
	case guard.WordReturns:
		w.allow(guard.ReturnBound)
	case guard.WordAnnounces, guard.WordBeat:
		if w.Bake {
			w.beats, w.left = w.beats || m.Message == guard.WordAnnounces, w.frozenLimit()
		}
	case guard.WordOver:
		w.lent.release() // before the link: the server may wait for the end of that
		return true
	default:
		if m.Message >= guard.WordClosed {
			w.lent.close(int(m.Message - guard.WordClosed))
		}
	}
	return false
}

// lastWords takes what the server has said before it died, and reports whether
// there is still something to watch. A child of the server may hold its end of the
// link; then it is enough to have waited a little.
func (w *watchdog) lastWords(heard <-chan message) bool {
	t := time.NewTimer(time.Second)
	defer t.Stop()
	for heard != nil {
		select {
		case s, ok := <-heard:
			if !ok {
				return true
			}
			if w.hears(s) {
				return false
			}
		case <-t.C:
			return true
		}
	}
	return true
}
