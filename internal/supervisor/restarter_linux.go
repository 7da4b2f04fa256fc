package supervisor

import (
	"context"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/leaderlast/leaderlast/internal/procstat"
)

// A Restarter is a supervisor or script that may start a server again, as seen by another process.
type Restarter struct {
	Name string // for messages
	Unit Unit   // the unit whose main process the server is, if any

	// MayRestart is meant for a time when the server has no process. It returns false only if the restarter has
	// evidently finished. Call it about once a second, since it may count the starts in between.
	MayRestart func(context.Context) bool
}

// RestartersOf returns everything that is detected which may start the running process pid again after its exit.
func RestartersOf(ctx context.Context, pid int) []Restarter {
	var all []Restarter
	if script, ok := scriptOf(pid); ok {
		all = append(all, script)
	}
	if supervisor, ok := supervisorOf(ctx, pid); ok {
		all = append(all, supervisor)
	}
	return all
}

// scriptOf returns the script that has started process pid, which may do so in a loop for as long as it runs.
func scriptOf(pid int) (Restarter, bool) {
	self := lookUp(pid)
	parent := lookUp(self.parent)
	atPrompt := parent.terminal && parent.group != self.group
	if !isScript(parent.name) || atPrompt || waitsForThisProcess(self.parent) {
		return Restarter{}, false
	}
	name := parent.name + " (process " + strconv.Itoa(self.parent) + ")"
	return Restarter{Name: name, MayRestart: whileRunning(self.parent)}, true
}

// supervisorOf returns what would restart process pid: its nearest supervisor, systemd, or a container runtime. It
// returns false if there is none.
func supervisorOf(ctx context.Context, pid int) (Restarter, bool) {
	name, waiterPID, _ := Of(pid) // the supervisor of pid, or else its parent
	switch {
	case name == Supervisord:
		return Restarter{Name: name, MayRestart: newRetries(waiterPID).continues}, true
	case name == OpenRC: // this supervisor exits when it gives up
		return Restarter{Name: name, MayRestart: whileRunning(waiterPID)}, true
	case Restarts(name):
		return Restarter{Name: name, MayRestart: always}, true
	}

	if unit, ok := systemdOf(ctx, pid); ok {
		return unit, true
	}

	// The restart policy of a container cannot be read, so assume that it restarts.
	if suggestsContainer(name, waiterPID) || inOtherNamespace(pid) {
		return Restarter{Name: "a container runtime", MayRestart: always}, true
	}
	return Restarter{}, false
}

// suggestsContainer reports whether a process with the given parent seems to run in a container of its own. An init
// with PID 1 is no such sign: it belongs to the container of the calling process, and restarts nothing.
func suggestsContainer(parentName string, parentPID int) bool {
	parentHidden := parentPID == 0 // a parent outside the PID namespace has the PID 0
	underOtherInit := IsInit(parentName) && parentPID != 1
	return parentHidden || underOtherInit
}

// systemdOf returns systemd as the restarter of process pid. It returns false if that process is in no service, or is
// merely in the control group of an unrelated one, such as sshd or cron.
func systemdOf(ctx context.Context, pid int) (Restarter, bool) {
	cgroup, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	unit := UnitOf(string(cgroup))
	if unit.Name == "" {
		return Restarter{}, false
	}
	name := "systemd (" + unit.Name + ")"

	// The candidates for the unit's main process are pid and the scripts and init processes that wrap it.
	candidates := mainProcessCandidates(pid)
	childOfSystemd := slices.ContainsFunc(candidates, hasSystemdParent)

	props, err := unit.Properties(ctx, "LoadState,MainPID")
	if err != nil || props["LoadState"] != "loaded" {
		// The unit cannot be inspected, for example because it is another user's. Assume that it runs pid if systemd
		// is the parent of a candidate.
		return Restarter{Name: name, MayRestart: always}, childOfSystemd
	}

	// The unit runs pid if its main process is a candidate. Without a main process, systemd as a parent is enough.
	mainPID, _ := strconv.Atoi(props["MainPID"])
	runsPID := slices.Contains(candidates, mainPID) || (mainPID == 0 && childOfSystemd)
	if !runsPID {
		return Restarter{}, false
	}
	mayRestart := func(ctx context.Context) bool { return !unit.atRest(ctx) }
	return Restarter{Name: name, Unit: unit, MayRestart: mayRestart}, true
}

// mainProcessCandidates returns the processes that could be the main process of a unit that restarts pid: pid itself,
// and the scripts and init processes that wrap it. Any that waits for the calling process is left out, because it
// restarts nothing until the calling process exits.
func mainProcessCandidates(pid int) []int {
	return slices.DeleteFunc(wrappersOf(pid), waitsForThisProcess)
}

// hasSystemdParent reports whether the parent of process pid is systemd.
func hasSystemdParent(pid int) bool {
	return lookUp(lookUp(pid).parent).name == "systemd"
}

// wrappersOf returns pid, followed by the unbroken line of scripts and init processes above it.
func wrappersOf(pid int) []int {
	line := []int{pid}
	for {
		up := lookUp(line[len(line)-1]).parent
		if name := lookUp(up).name; !isScript(name) && !IsInit(name) {
			return line
		}
		line = append(line, up)
	}
}

// waitsForThisProcess reports whether process pid is an ancestor of this one. A deployment script that has started both
// the server and this process restarts nothing before this process exits.
func waitsForThisProcess(pid int) bool {
	for up := os.Getppid(); up > 0; up = lookUp(up).parent {
		if up == pid {
			return true
		}
	}
	return false
}

// inOtherNamespace reports whether process pid is known to have another PID namespace than this process.
func inOtherNamespace(pid int) bool {
	ours, _ := os.Readlink("/proc/self/ns/pid")
	theirs, err := os.Readlink("/proc/" + strconv.Itoa(pid) + "/ns/pid")
	return err == nil && theirs != ours
}

func always(context.Context) bool { return true }

// whileRunning returns a function that reports whether process pid, which runs now, still does.
func whileRunning(pid int) func(context.Context) bool {
	startTime := procstat.Of(pid).StartTime
	return func(context.Context) bool { return !procstat.Ended(pid, startTime) }
}

// retries follows the attempts of supervisord to start a program. Its state can be queried only through an optional,
// protected socket. But it waits N seconds after the Nth failed start, so a longer pause means that it has given up.
// The starts of its other programs count too, which can only prolong the wait.
type retries struct {
	pid      int
	children []int // those that it had while the server was running

	childFaults int // changes whenever it reaps a child, however short-lived
	exits       int
	lastExit    time.Time
}

func newRetries(pid int) *retries {
	return &retries{pid: pid, children: childrenOf(pid), childFaults: procstat.Of(pid).ChildFaults}
}

// continues reports whether supervisord may start the program again.
func (r *retries) continues(context.Context) bool {
	if faults := procstat.Of(r.pid).ChildFaults; faults != r.childFaults {
		r.childFaults = faults
		r.exits++
		r.lastExit = time.Now()
	}
	if time.Since(r.lastExit) <= time.Duration(r.exits)*time.Second {
		return true
	}

	// A new child may be a wrapper script that has yet to start the server.
	isNew := func(child int) bool { return !slices.Contains(r.children, child) }
	return slices.ContainsFunc(childrenOf(r.pid), isNew)
}

// childrenOf returns the visible children of process parent.
func childrenOf(parent int) []int {
	return slices.DeleteFunc(procstat.All(), func(pid int) bool { return lookUp(pid).parent != parent })
}
