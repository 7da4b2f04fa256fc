package precheck

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/host"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// restartPolicy: the service manager starts the server again, whatever a new program
// ends with. A program that ran here before is hardly one that dies, and may be the cure.
func (p Machine) restartPolicy(ctx context.Context) finding {
	if p.Method.Policy == nil {
		return unjudged("%s cannot tell", p.Method.Name)
	}
	err := p.Method.Policy(supervisor.WithStarts(ctx, max(0, p.StartLimit+1)))
	var policy *restart.PolicyError
	var nobody interface{ Unsupervised() }
	switch {
	case err == nil:
		return passes("nothing that says otherwise was seen")
	case errors.As(err, &nobody):
		return passes("%v", err).titled(p.withoutSupervisor())
	case !errors.As(err, &policy):
		return unjudged("%v", err)
	}
	title, todo := "The server is not started again when it dies.", "A new program that dies would be the end of the service."
	switch {
	case policy.CleanOnly:
		title, todo = "The server is not started again when it ends with status 0.", "A new program that does not know its arguments any more may end like that, and would stay down."
	case policy.Doubtful:
		title = "The server may not be started again when it dies."
	}
	f := fails(title, policy.Seen, policy.Todo, policy.Command)
	if policy.Unit != "" {
		f = fails(title, fmt.Sprintf("%s has Restart=%s", policy.Unit, policy.Restart),
			todo+" Set Restart=always in the unit; that needs no restart.", setRestart(policy))
	}
	f.Warns = policy.CleanOnly || policy.Doubtful || p.rollsBack()
	return f
}

// withoutSupervisor says what stands between a new program that dies and the end of the service.
func (p Machine) withoutSupervisor() string {
	switch {
	case p.Watched != nil && p.Watched():
		return "No supervisor was seen; a watcher stands by until a new program is accepted."
	case p.Method.Overlaps:
		return "No supervisor was seen; the old program stands by until it has handed over."
	}
	return "No supervisor was seen, and no watcher will stand by if a new program dies."
}

func setRestart(policy *restart.PolicyError) (command string) {
	if policy.User {
		return host.ShellLine("systemctl", "--user", "edit", policy.Unit)
	}
	return host.DropInAlone(policy.Unit, "restart", "Restart=always")
}
