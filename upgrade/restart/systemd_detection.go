package restart

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// evidence holds what this process can observe about its supervisor.
type evidence struct {
	self          string // this process's name in messages
	unit          string // the systemd unit of this process's control group
	user          bool   // the unit belongs to a user's service manager
	invocation    bool   // systemd started this process or an ancestor
	notify        bool   // NOTIFY_SOCKET is set
	parent        string // name of the process that waits for this one
	parentPID     int    // the PID of that process
	containerMain bool   // a container may exit with this process
	ownsTerminal  bool   // the terminal closes when this process exits
	openRC        string // the service whose init script has started this process
	hints         []string
}

func (e evidence) String() string {
	s := "parent process " + e.parent
	if e.parent == "" {
		s = "no visible parent process"
	}
	if e.unit != "" {
		s += ", control group of " + e.unit
	}
	return strings.Join(append([]string{s}, e.hints...), ", ")
}

// gatherEvidence inspects the environment, parent and control group of this process for signs of a supervisor.
func gatherEvidence() evidence { return evidenceOf(supervisor.Detached(os.Getpid())) }

// evidenceOf collects the signs of a supervisor from this process's environment, parent and control group. interactive
// is true if the process was started from a shell prompt, and orphan if its parent has exited. Such a process may have
// merely inherited the variables of a supervisor.
func evidenceOf(interactive, orphan bool) evidence {
	e := evidence{
		self:       fmt.Sprintf("process %d", os.Getpid()),
		invocation: startup.Getenv("INVOCATION_ID") != "" || startup.Getenv("NOTIFY_SOCKET") != "",
		notify:     startup.Getenv("NOTIFY_SOCKET") != "",
	}
	e.parent, e.parentPID, e.containerMain = supervisor.Of(os.Getpid())
	_, e.ownsTerminal = supervisor.Terminal(os.Getpid())

	if !interactive { // otherwise a shell has started this process, not the init script of an OpenRC service
		e.openRC = startup.Getenv("RC_SVCNAME")
	}

	if supervisor.Restarts(e.parent) || interactive {
		// The variables of systemd describe the unit in which the supervisor or terminal runs, not this server.
		e.invocation = false
		e.notify = false
	} else if cgroups, err := os.ReadFile("/proc/self/cgroup"); err == nil {
		// Even an orphan keeps its systemd unit, whose main process it may be.
		unit := supervisor.UnitOf(string(cgroups))
		e.unit = unit.Name
		e.user = unit.User
	}

	if !interactive && !orphan { // otherwise the variables may be merely inherited
		e.hints = supervisorHintsFromEnv()
	}
	return e
}

// supervisorHintsFromEnv describes the supervisors that this process's environment variables suggest.
func supervisorHintsFromEnv() (hints []string) {
	if startup.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		hints = append(hints, "in a Kubernetes pod, whose new container would hold the old binary")
	}
	if startup.Getenv("SUPERVISOR_ENABLED") != "" {
		hints = append(hints, "under supervisord, whose autorestart cannot be read")
	}
	return hints
}

// startedBySystemd reports whether e shows that systemd has started this process, as part of e.unit.
func (e evidence) startedBySystemd() bool { return e.unit != "" && e.invocation }

// checkHandOver returns an error if a supervisor, container or terminal would treat the exit of process pid after a
// hand-over as the exit of the server. trust is HandOverConfig.Trust.
func (e evidence) checkHandOver(pid int, trust bool) error {
	if pid == 1 {
		return needsExecError("this is process 1, and its container exits with it: restart by exec in place")
	}
	if e.startedBySystemd() {
		if e.notify {
			return nil
		}
		return fmt.Errorf("%s was started by systemd as %s without NOTIFY_SOCKET, "+
			"and systemd cannot be notified of the successor: set Type=notify in the unit: %w",
			e.self, e.unit, errors.ErrUnsupported)
	}

	// Trust overrides the remaining checks.
	if trust {
		return nil
	}
	if isSupervisor(e.parent) || e.containerMain {
		return needsExecError(e.parent +
			", which supervises this process, would treat its exit as the server's exit: " +
			"restart by exec in place, or set Trust if it tracks the successor")
	}
	if e.ownsTerminal {
		return fixable{
			error: fmt.Errorf("%s is the command of its terminal, which would close when it exits, and stop the successor: %w",
				e.self, errors.ErrUnsupported),
			text: "Start the server from a shell prompt or under systemd, or restart by exec in place.",
		}
	}
	return nil
}

// needsExecError returns an error that explains why a hand-over is impossible, and recommends a restart by exec.
func needsExecError(why string) error {
	return fixable{
		error: fmt.Errorf("%s: %w", why, errors.ErrUnsupported),
		text:  "Restart by exec in place, which keeps the process.",
	}
}

// isUnsupervised reports whether no supervisor is detected that would restart this process.
func isUnsupervised() bool {
	e := gatherEvidence()
	if e.startedBySystemd() && os.Getppid() != 1 && e.parent != "systemd" {
		// The unit may be unrelated to the server, such as that of the terminal in which it was started.
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		if props, err := unitProperties(ctx, e); err == nil && !isMain(props) {
			e.unit = ""
		}
	}
	return e.isUnsupervised(os.Getpid())
}

// isUnsupervised reports whether e shows no sign of a supervisor for process pid.
func (e evidence) isUnsupervised(pid int) bool {
	if pid == 1 || e.startedBySystemd() {
		return false
	}
	return !isSupervisor(e.parent) && len(e.hints) == 0
}
