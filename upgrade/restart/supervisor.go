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

func (u unsupervised) Error() string { return "no supervisor was seen: " + u.seen }

// Unsupervised lets the prerequisites of an upgrade tell this error from others.
func (unsupervised) Unsupervised() {}

// judge is seePolicy of a server that systemd has not started.
func (e evidence) judge() error {
	switch {
	case supervisor.Always(e.parent):
		return nil
	case e.parent == supervisor.Launchd:
		return &PolicyError{Doubtful: true, Seen: "launchd has started the server, and its KeepAlive does not show",
			Todo: "See that KeepAlive is true in the property list of the job: " +
				"a new program that dies would be the end of the service."}
	case e.parent == supervisor.Daemon: // it overwrites its command line with a title
		return &PolicyError{Doubtful: true, Seen: "daemon(8) has started the server, and its options do not show",
			Todo: "See that daemon is run with -r or -R: a new program that dies would be the end of the service."}
	case e.parent == supervisor.OpenRC:
		service := startup.Getenv("RC_SVCNAME")
		return judgeOpenRC(service, openrcOptions(service))
	case e.parent == supervisor.Supervisord:
		p, err := supervisordProgram(e.waits)
		if err != nil {
			return err
		}
		return p.judge()
	case e.first && len(e.hints) == 0:
		return &PolicyError{Doubtful: true, Seen: "the container ends with the server, and nothing in it shows whether it is started again",
			Todo: "Run the container with the restart policy always (docker run --restart always): a new program that dies would be the end of the service."}
	case isSupervisor(e.parent) || len(e.hints) > 0:
		return fmt.Errorf("it does not show whether %s is started again (%s)", e.self, e)
	}
	return unsupervised{e.String()}
}
