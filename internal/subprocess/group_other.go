//go:build !unix

package subprocess

import "os/exec"

// OwnSession does nothing, because this system has no sessions.
func OwnSession(*exec.Cmd) {}

// KillGroup kills only the command's own process, because this system has no process groups.
func KillGroup(cmd *exec.Cmd) error { return cmd.Process.Kill() }
