package simtest

import (
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Once the faults have ended and the upgrade has finished, the cluster takes an exam. Whatever has happened to it
// before, a rolling restart and drains must now succeed in time, and a bad patch must be held at one member.

// An exam is a sequence of tasks.
type exam struct {
	subject subject // chosen at random, unless a test sets it
	taken   bool
	tasks   []task // those that are left
	begun   bool   // the first of them has begun
}

// A subject names an exam.
type subject string

const (
	restartOfAll  subject = "all members restart"
	busyMember    subject = "a busy member lets another drain go first"
	heldResume    subject = "resume accepts a held member"
	heldRestart   subject = "a held member is restarted"
	heldRollback  subject = "a rollback goes ahead of a held member"
	heldFix       subject = "a fix goes ahead of a held member"
	leftOut       subject = "a member that was left out follows the rollback"
	leftOutCancel subject = "cancel lets a member that was left out stay"
)

var subjects = []subject{
	restartOfAll, busyMember, heldResume, heldRestart, heldRollback, heldFix, leftOut, leftOutCancel,
}

// passed returns the event of an exam in that subject which has come to its end.
func (s subject) passed() string { return "exam: " + string(s) }

// A task is one step of an exam. It fails if it is not done by the world's deadline.
type task struct {
	name  string
	begin func()
	done  func() bool
}

func (e *exam) isOn() bool { return len(e.tasks) > 0 }

// beginExam chooses the tasks.
func (w *world) beginExam() {
	w.exam.taken = true
	w.unstick()
	w.outage = w.outage || w.voters() < 3

	e := &w.exam
	if e.subject == "" {
		e.subject = pick(w, slices.DeleteFunc(slices.Clone(subjects), func(s subject) bool { return !w.canTake(s) }))
	}

	switch e.subject {
	case restartOfAll:
		e.tasks = []task{w.restartAll()}
	case busyMember:
		e.tasks = w.drainBesideBusyMember()
	case leftOut, leftOutCancel:
		e.tasks = w.rollBackBesideDrain()
	default:
		e.tasks = w.holdBadPatch()
	}
}

// canTake reports whether the cluster, as the faults have left it, can take an exam in s.
func (w *world) canTake(s subject) bool {
	members := w.currentMembers()
	earlier := members[0].PreviousVersion()
	keepsOther := func(m *machine) bool { return m.PreviousVersion() != earlier }
	canRollBack := w.run.Committed.IsZero() && earlier != "" && !slices.ContainsFunc(members, keepsOther) &&
		decide.Before(w.ran, versions[w.target]) == earlier

	switch s {
	case restartOfAll:
		return true
	case busyMember:
		return len(members) > 1
	case leftOut, leftOutCancel:
		return w.voters() >= 5 && canRollBack && w.transferMode != "refused"
	case heldRollback:
		return len(members) > 2 && canRollBack
	case heldFix:
		return len(members) > 2 && w.target < len(versions)-1
	}
	return len(members) > 2
}

// followers returns the members that do not lead.
func (w *world) followers() []*machine {
	return slices.DeleteFunc(w.currentMembers(), func(m *machine) bool { return m.name == w.leader() })
}

// continueExam begins the next task if it is due. It returns "", because the tasks send their own requests.
func (w *world) continueExam() string {
	e := &w.exam
	current := e.tasks[0]

	switch {
	case !e.begun:
		e.begun = true
		w.deadline = time.Now().Add(time.Duration(len(w.order)+2) * time.Minute)
		w.log.add("", "exam: %s", current.name)
		current.begin()
	case current.done():
		w.deadline = time.Now().Add(w.maxRunTime())
		e.tasks = e.tasks[1:]
		e.begun = false
		if !e.isOn() {
			w.seen[e.subject.passed()]++
		}
	}
	return ""
}

// insistOnRestart requests a rolling restart until it begins. A member may refuse for a while after its last start.
func (w *world) insistOnRestart(members []string) {
	w.requestRestart(members, func(err error) {
		if err != nil {
			w.later(10*time.Second, "restart", func() { w.insistOnRestart(members) })
		}
	})
}

// restartSucceeded reports whether a restart or drain other than the one with the ID earlier has finished.
func (w *world) restartSucceeded(earlier string) bool {
	r := w.run.Restart
	if r == nil || r.ID == earlier || r.InProgress() {
		return false
	}
	if r.Status != tracking.Finished {
		w.violate("M6: everybody is well, and the %s has failed: %s", situation.RestartName(r), r.Result)
	}
	return r.Done > 0
}

func (w *world) restartAll() task {
	earlier := restartID(w.run)
	return task{
		name:  "all members restart",
		begin: func() { w.insistOnRestart(nil) },
		done:  func() bool { return w.restartSucceeded(earlier) },
	}
}

// drainUntilYes returns the task that drains the machine that which returns, and then calls onYes.
func (w *world) drainUntilYes(which func() *machine, onYes func(*machine)) task {
	var m *machine
	told := false
	return task{
		name:  "a member is drained",
		begin: func() { m = which() },
		done: func() bool {
			if !told { // a caller that has given up begins again
				w.drain(m, func() {
					told = true
					onYes(m)
				})
			}
			return told
		},
	}
}

// awaitQuiet returns the task that lasts until no caller is at work, and no drain or run is in progress.
func (w *world) awaitQuiet() task {
	return task{name: "drains and runs end", begin: func() {}, done: func() bool {
		if w.run.Restart.InProgress() {
			w.helpRestart(w.run.Restart)
			return false
		}
		return !w.maintaining() && w.run.Status != tracking.Working
	}}
}

// drainBesideBusyMember drains a member that stays busy until another has been drained.
func (w *world) drainBesideBusyMember() []task {
	all := w.currentMembers()
	first := w.rng.IntN(len(all))
	busy := all[first]
	other := all[(first+1)%len(all)]

	awaitBusy := task{
		name:  "a busy member keeps its drain waiting",
		begin: func() { busy.busy = true },
		done: func() bool {
			w.drain(busy, func() {
				if busy.busy {
					w.violate("M6: the caller of %s is told yes while its application is busy", busy.name)
				}
				w.useYes(busy)
			})
			r := w.run.Restart
			return r.InProgress() && r.Turn != nil && r.Turn.Waiting != nil
		},
	}

	var began time.Time
	second := func() *machine {
		began = time.Now()
		return other
	}
	overtake := w.drainUntilYes(second, func(m *machine) {
		if waited := time.Since(began); waited > time.Minute {
			w.violate("M6: %s has waited %v for %s, which is busy", m.name, waited, busy.name)
		}
		busy.busy = false
		w.useYes(m)
	})
	return []task{awaitBusy, overtake, w.awaitQuiet()}
}

// rollBackBesideDrain rolls back while a follower is drained, which crashes meanwhile. That member follows after its
// reboot, unless the operator makes that lapse. A drain of the leader must then choose another successor.
func (w *world) rollBackBesideDrain() []task {
	holder := w.followers()[0] // the first by name, and so the obvious successor
	bad := versions[w.target]

	drain := w.drainUntilYes(func() *machine { return holder }, func(*machine) {})
	rollBack := task{
		name: "the others roll back",
		begin: func() {
			w.crashWhileDrained(holder)
			w.later(5*time.Second, "rollback", func() { w.operateOn(w.machines[w.leader()], "rollback") })
		},
		done: func() bool { return w.run.Kind == tracking.KindRollback && w.run.Status == tracking.Finished },
	}

	lapse := task{
		name: "the operator commits or cancels",
		begin: func() {
			command := "commit" // which is refused, since the members run different versions
			if w.exam.subject == leftOutCancel {
				command = "unstage"
			}
			w.operateOn(w.machines[w.leader()], command)
		},
		done: func() bool { return w.exam.subject == leftOut || w.owesRollback == nil },
	}

	reboot := w.awaitQuiet()
	reboot.begin = func() {
		holder.calling = false
		w.stopServer(holder, orderlyReboot)
	}

	drainLeader := w.drainUntilYes(func() *machine { return w.machines[w.leader()] }, func(m *machine) {
		if follows := holder.Version() != bad; follows != (w.exam.subject == leftOut) {
			w.violate("M5: %s has %s after its return", holder.name, holder.Version())
		}
		w.useYes(m)
	})
	return []task{drain, rollBack, lapse, reboot, drainLeader, w.awaitQuiet()}
}

// operateOn sends the operator command what to m.
func (w *world) operateOn(m *machine, what string) { w.ask(m.proc, what, func() {}) }

// holdBadPatch gives all members clients, and restarts or reboots them into a patch with which they fail every request.
// The operator then gets the held member going again, in one of the ways that must work.
func (w *world) holdBadPatch() []task {
	began := time.Now()
	serve := task{
		name:  "clients come",
		begin: w.sendRequests,
		done:  func() bool { return time.Since(began) > time.Minute },
	}

	var held *machine
	patch := task{
		name: "a member with a bad patch is held",
		begin: func() {
			w.setBadPatch(true)
			if w.chance(0.5) {
				w.insistOnRestart(nil)
				return
			}
			for _, m := range w.followers() { // only these are sure to have the same role afterwards
				w.drainAndStop(m)
			}
		},
		done: func() bool {
			held = w.machines[situation.HeldMember(w.run.Restart)]
			return held != nil
		},
	}

	var heldAt time.Time
	wait := task{
		name:  "no other member gets the patch",
		begin: func() { heldAt = time.Now() },
		done: func() bool {
			for _, m := range w.alive() {
				if m != held && m.proc.failsRequests {
					w.violate("M7: %s is held, and %s has the bad patch too", held.name, m.name)
				}
			}
			return time.Since(heldAt) > 20*time.Second
		},
	}
	return []task{serve, patch, wait, w.releaseHeldMember(&held)}
}

// releaseHeldMember returns the task in which the operator undoes the patch, and deals with *held.
func (w *world) releaseHeldMember(held **machine) task {
	way := w.exam.subject
	var holding string // the ID of the restart or drain
	return task{
		name: string(way),
		begin: func() {
			holding = restartID(w.run)
			w.setBadPatch(false)
			w.callersGiveUp = time.Now()

			switch way {
			case heldRestart:
				w.insistOnRestart([]string{(*held).name})
			case heldFix:
				w.target++
				w.operate("stage")
			case heldRollback:
				w.operate("rollback")
			case heldResume:
				w.operate("resume")
			}
		},
		done: func() bool {
			if way == heldFix && w.run.Status == tracking.Staged {
				w.operate("start")
			}

			r := w.run.Restart
			stillHeld := r.InProgress() && r.ID == holding && situation.HeldMember(r) != ""
			if stillHeld || way == heldRollback && w.run.Kind != tracking.KindRollback {
				return false
			}

			// After resume, the failures were expected, and pass.
			if way == heldResume && (*held).proc != nil {
				(*held).proc.failsRequests = false
			}
			return true
		},
	}
}

func (w *world) setBadPatch(bad bool) {
	for _, m := range w.currentMembers() {
		m.badPatch = bad
	}
}

var errBadPatch = errors.New("the patch has broken this route")

// sendRequests has clients send five requests a second to every member, from now on.
func (w *world) sendRequests() {
	w.later(time.Second, "requests", w.sendRequests)

	for _, m := range w.alive() {
		var result error
		if m.proc.failsRequests {
			result = errBadPatch
		}
		for range 5 {
			m.proc.meter.Request("read")(result)
		}
	}
}
