package restart

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// minLifetime is how long a child or a lock must persist to cause a warning. Those of a health check or a transaction
// end sooner.
const minLifetime = 200 * time.Millisecond

// warnings returns the Method.Warnings that apply to both exec and hand-over.
func (s *Sockets) warnings(ctx context.Context) (list []error) {
	list = append(s.childWarnings(ctx), s.inputWarnings()...)
	if s.h2c.Load() {
		list = append(list, fixable{
			error: fmt.Errorf("clients of golang.org/x/net/http2/h2c cannot be asked to disconnect: "+
				"new clients wait up to %v for their requests, and what is still in flight then is cut",
				s.config().DrainBound),
			text: "The application should set http.Server.Protocols instead of using h2c.NewHandler.",
		})
	}
	if s.activationLost {
		list = append(list, fixable{
			error: errors.New("the server has taken the sockets of its service manager directly, so the new binary starts without them"),
			text:  "The application should take them with Sockets.Listen.",
		})
	}
	return list
}

// trackingWarnings warns of supervisors that may lose track of the server in a hand-over, although Check passes.
// trust is HandOverConfig.Trust, by which the application vouches for any supervisor other than systemd.
func trackingWarnings(ctx context.Context, trust bool) []error {
	found := gatherEvidence()
	if found.startedBySystemd() {
		props, _ := unitProperties(ctx, found)
		if props["ExitType"] != "cgroup" {
			return nil
		}
		return []error{fixable{
			error: fmt.Errorf("%s has ExitType=cgroup, so a crashed server is not restarted while an old process runs",
				found.unit),
			text: "Remove ExitType from the unit.",
		}}
	}

	if trust {
		return nil
	}
	if found.openRC != "" && !isSupervisor(found.parent) {
		return []error{fixable{
			error: fmt.Errorf("OpenRC tracks the service %q by a PID file, "+
				"and loses it unless each new process writes that file", found.openRC),
			text: "The application should restart by exec, or write its PID file and set HandOverConfig.Trust.",
		}}
	}

	parentUnknown := found.parent == "" && found.parentPID > 1
	if parentUnknown && ofAnotherUser(found.parentPID) {
		return []error{fixable{
			error: fmt.Errorf("/proc hides the parent process %d; if that is a supervisor, it starts a second server",
				found.parentPID),
			text: "The application should restart by exec under a supervisor, and otherwise set HandOverConfig.Trust.",
		}}
	}
	return nil
}
