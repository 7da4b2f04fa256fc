package restart

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/supervisor"
)

func isSupervisor(name string) bool { return supervisor.Restarts(name) || supervisor.IsInit(name) }

// unsupervised is the error of a Policy that sees nobody who starts the server again. It is
// no *PolicyError: a watcher may stand by, or a supervisor that cannot be seen.
type unsupervised struct{ seen string }

func (u unsupervised) Error() string { return "no supervisor was detected: " + u.seen }

// Unsupervised lets the prerequisites of an upgrade tell this error from others.
func (unsupervised) Unsupervised() {}

// judge is seePolicy of a server that systemd has not started.
func (e evidence) judge() error {
	switch {
	case supervisor.Always(e.parent):
		return nil
	case e.parent == supervisor.Launchd:
		return &PolicyError{Doubtful: true, Seen: "launchd has started the server, and its KeepAlive cannot be read",
			Todo: "Make sure that KeepAlive is true in the property list of the job: " +
				"otherwise the service stays down if the new binary crashes."}
	case e.parent == supervisor.Daemon: // it overwrites its command line with a title
		return &PolicyError{Doubtful: true, Seen: "daemon(8) has started the server, and its options cannot be read",
			Todo: "Make sure that daemon is run with -r or -R: otherwise the service stays down if the new binary crashes."}
	case e.parent == supervisor.OpenRC:
		service := startup.Getenv("RC_SVCNAME")
		return judgeOpenRC(service, openrcOptions(service))
	case e.parent == supervisor.Supervisord:
		p, err := supervisordProgram(e.parentPID)
		if err != nil {
			return err
		}
		return p.judge()
	case e.containerMain && len(e.hints) == 0:
		return &PolicyError{Doubtful: true, Seen: "the container exits with the server, and its restart policy cannot be read from inside",
			Todo: "Run the container with the restart policy always (docker run --restart always): otherwise the service stays down if the new binary crashes."}
	case isSupervisor(e.parent) || len(e.hints) > 0:
		return fmt.Errorf("cannot determine whether %s is restarted (%s)", e.self, e)
	}
	return unsupervised{e.String()}
}
