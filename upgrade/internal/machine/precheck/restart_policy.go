package precheck

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// restartPolicy checks that the supervisor restarts the server however the new binary exits.
func (p Machine) restartPolicy(ctx context.Context) finding {
	if p.Method.Policy == nil {
		return notRun("%s cannot determine this", p.Method.Name)
	}

	// A rollback takes StartLimit failed starts, and one more start that restores the previous binary. A negative
	// StartLimit disables the rollback, which Policy expects as 0.
	err := p.Method.Policy(supervisor.WithStarts(ctx, max(0, p.StartLimit+1)))
	if err == nil {
		return passes("no setting that prevents it was detected")
	}

	var unsupervised interface{ Unsupervised() }
	if errors.As(err, &unsupervised) { // a server without a supervisor has no policy that could be wrong
		return passes("%v", err).titled(p.withoutSupervisor())
	}

	var policy *supervisor.PolicyError
	if !errors.As(err, &policy) { // the method could not determine the policy
		return notRun("%v", err)
	}

	f := policyFailure(policy)
	f.Warns = p.policyOnlyWarns(policy)
	return f
}

// policyOnlyWarns reports whether the problem with the supervisor's restart policy is a warning rather than a blocker.
func (p Machine) policyOnlyWarns(policy *supervisor.PolicyError) bool {
	if policy.CleanOnly { // the server is still restarted after a crash
		return true
	}
	if policy.Doubtful { // the problem is not certain
		return true
	}
	// A rollback installs a binary that has run here before: it is unlikely to crash, and may be the fix.
	return p.rollsBack()
}

// policyFailure words the finding for a supervisor that may not restart the server.
func policyFailure(policy *supervisor.PolicyError) finding {
	title := "The server is not restarted if it crashes."
	consequence := "If the new binary crashes, the service stays down."
	switch {
	case policy.CleanOnly:
		title = "The server is not restarted if it exits with status 0."
		consequence = "A new binary that no longer recognizes its arguments may exit that way, and would stay down."
	case policy.Doubtful:
		title = "The server might not be restarted if it crashes."
	}

	if policy.Unit == "" { // without a systemd unit, the error has its own advice
		return fails(title, policy.Seen, policy.Todo, policy.Command)
	}
	return fails(title, fmt.Sprintf("%s has Restart=%s", policy.Unit, policy.Restart),
		consequence+" Set Restart=always in the unit; that needs no restart.", restartAlwaysCommand(policy))
}

// withoutSupervisor returns a sentence that explains how an unsupervised server is protected, if at all, from a crash
// of the new binary.
func (p Machine) withoutSupervisor() string {
	switch {
	case p.Method.Overlaps:
		return "No supervisor was detected; the old process keeps running until the hand-over is complete."
	case p.Watched != nil && p.Watched():
		return "No supervisor was detected; a watchdog runs while the new binary is on trial or observed."
	}
	return "No supervisor was detected, and no watchdog will restart the server if the new binary crashes."
}

// restartAlwaysCommand returns a shell command with which the operator can set Restart=always in the systemd unit.
func restartAlwaysCommand(policy *supervisor.PolicyError) (command string) {
	if policy.User {
		return sysinfo.ShellLine("systemctl", "--user", "edit", policy.Unit)
	}
	return sysinfo.DropInWithoutRestart(policy.Unit, "restart", "Restart=always")
}
