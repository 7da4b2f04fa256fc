//go:build unix

package term

import (
	"os"
	"syscall"
)

var resizeSignals = []os.Signal{syscall.SIGWINCH}

// enableEscapes does nothing, because Unix terminals interpret escape sequences by default.
func enableEscapes(*os.File) {}
