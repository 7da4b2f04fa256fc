//go:build unix

package show

import (
	"os/exec"
	"syscall"
)

// detach puts cmd in a new process group, so that it gets no signals from the terminal.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
