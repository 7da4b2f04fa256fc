//go:build unix

package subprocess

import (
	"os/exec"
	"syscall"
)

// OwnSession makes cmd start in a new session and process group, so that signals to this process's group or from its
// terminal do not reach it.
func OwnSession(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// KillGroup kills every process in the process group of cmd, which must be the group's leader.
func KillGroup(cmd *exec.Cmd) error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
