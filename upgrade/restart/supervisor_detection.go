package restart

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/supervisor"
)

func isSupervisor(name string) bool { return supervisor.Restarts(name) || supervisor.IsInit(name) }

// unsupervised is the error of Method.Policy if no supervisor is detected. It is not a *PolicyError, because the
// watchdog or an undetectable supervisor may still restart the server.
type unsupervised struct{ seen string }

func (u unsupervised) Error() string { return "no supervisor was detected: " + u.seen }

// Unsupervised is a marker method, by which the checks before an upgrade recognize this error.
func (unsupervised) Unsupervised() {}

// judge checks the restart policy of a supervisor other than systemd. It returns nil if the server is restarted after
// any exit, a *PolicyError if it may stay down, and another error if the policy is unknown or no supervisor is
// detected.
func (e evidence) judge() error {
	switch {
	case supervisor.Always(e.parent):
		return nil

	case e.parent == supervisor.Launchd:
		return &supervisor.PolicyError{Doubtful: true,
			Seen: "launchd has started the server, and its KeepAlive cannot be read",
			Todo: "Make sure that KeepAlive is true in the property list of the job: " +
				"otherwise the service stays down if the new binary crashes."}

	case e.parent == supervisor.Daemon: // it overwrites its command line with a title
		return &supervisor.PolicyError{Doubtful: true,
			Seen: "daemon(8) has started the server, and its options cannot be read",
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
		// The advice below is for a plain container. A hint would point to Kubernetes or supervisord instead.
		return &supervisor.PolicyError{Doubtful: true,
			Seen: "the container exits with the server, and its restart policy cannot be read from inside",
			Todo: "Run the container with the restart policy always (docker run --restart always): " +
				"otherwise the service stays down if the new binary crashes."}

	case isSupervisor(e.parent) || len(e.hints) > 0:
		return fmt.Errorf("cannot determine whether %s is restarted (%s)", e.self, e)
	}
	return unsupervised{e.String()}
}
