//go:build !unix

package show

import "os/exec"

// detach does nothing, because shielding a command from the terminal's signals is implemented only on Unix.
func detach(*exec.Cmd) {}
