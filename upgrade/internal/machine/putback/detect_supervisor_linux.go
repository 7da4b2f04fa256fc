package putback

import (
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// starter determines what will start the previous binary once p is dead. It also returns the supervisor's name, or the
// PID of the watchdog or standby process.
func (p *process) starter(j journal.Journal) (who Starter, name string, by int) {
	if standby := p.handOverStandby(j); standby != 0 {
		return Parent, "", standby
	}

	// The watchdog of a trial is named in the environment, and that of an observation in the journal.
	if watchdog, ok := p.linkedWatchdog(); ok && p.isParentOf(watchdog) {
		return Watchdog, "", watchdog
	}
	if watchdog := j.Bake.WatchdogPID; j.Bake.Active() && watchdog != 0 && p.isParentOf(watchdog) {
		return Watchdog, "", watchdog
	}

	if name := p.supervisor(); name != "" {
		return Supervisor, name, 0
	}
	return Command, "", 0
}

// handOverStandby returns the PID of the old process of a hand-over, which stands by until its successor p is
// confirmed. It returns 0 if there is none.
func (p *process) handOverStandby(j journal.Journal) int {
	// The environment of p names that process by PID and boot ID, which must match the parent of p and the journal.
	parent := p.parent()
	waitingPID, boot, _ := strings.Cut(p.getenv(guard.WaitsEnv), ":")
	handOverPending := j.Waits != "" && !j.Confirmed
	if handOverPending && boot == j.Waits && waitingPID == strconv.Itoa(parent) {
		return p.standby(parent)
	}
	return 0
}

// linkedWatchdog returns the PID of the watchdog that the environment of p names, unless it watches another process.
func (p *process) linkedWatchdog() (pid int, ok bool) {
	link := strings.Split(p.getenv(guard.WatchdogEnv), ":") // the descriptor, the watchdog's PID and the server's
	if len(link) != 3 || link[2] != strconv.Itoa(p.pid) {
		return 0, false
	}
	pid, err := strconv.Atoi(link[1])
	return pid, err == nil
}

// isParentOf reports whether the process pid is a running child of p.
func (p *process) isParentOf(pid int) bool {
	child := process{pid: pid}
	return child.parent() == p.pid
}

// standby returns the PID of the old process that handed over to p, or 0 if it has exited. That is parent, unless both
// are children of systemd.
func (p *process) standby(parent int) int {
	var passed struct {
		Elder int `json:"elder"`
	}
	if json.Unmarshal([]byte(p.getenv(socketsEnv)), &passed) != nil || passed.Elder == 0 {
		return parent
	}
	if unix.Kill(passed.Elder, 0) == unix.ESRCH {
		return 0
	}
	return passed.Elder
}

// supervisor returns the name of the supervisor that would restart p, or "" if none is detected.
func (p *process) supervisor() string {
	if name, _, _ := supervisor.Of(p.pid); supervisor.Restarts(name) {
		return name
	}
	return p.supervisorByEnv(supervisor.Detached(p.pid))
}

// supervisorByEnv returns the supervisor that the environment of p indicates, or "". typed is set if p was started from
// a prompt, and orphan if its parent has exited.
func (p *process) supervisorByEnv(typed, orphan bool) string {
	if typed {
		return "" // p has merely inherited the variables
	}

	if p.getenv("INVOCATION_ID") != "" || p.getenv("NOTIFY_SOCKET") != "" {
		if unit := p.systemService(); unit != "" {
			return "systemd (" + unit + ")"
		}
	}

	switch {
	case orphan:
		return "" // the variables are merely inherited too; only systemd, above, tracks orphans
	case p.getenv("KUBERNETES_SERVICE_HOST") != "":
		return "Kubernetes"
	case p.getenv("SUPERVISOR_ENABLED") != "":
		return "supervisord"
	}
	return ""
}

// systemService returns the innermost systemd service in the cgroup paths of p, or "". A user's service manager
// (user@UID.service) does not count.
func (p *process) systemService() string {
	groups, _ := os.ReadFile(proc(p.pid, "cgroup"))
	for line := range strings.Lines(string(groups)) {
		for _, part := range slices.Backward(strings.Split(strings.TrimSpace(line), "/")) {
			if strings.HasPrefix(part, "user@") {
				break
			}
			if strings.HasSuffix(part, ".service") {
				return part
			}
		}
	}
	return ""
}
