package startup

import (
	"os"
	"os/signal"
	"syscall"
)

// CatchHangUp keeps SIGHUP from stopping this process until ReleaseHangUp. Handlers of the application still get it.
// It is for the successor of a hand-over, which cannot inherit an ignored signal: Go resets handled ones in a child.
func CatchHangUp() {
	process.Lock()
	defer process.Unlock()
	if process.hangUps == nil && !signal.Ignored(syscall.SIGHUP) {
		process.hangUps = make(chan os.Signal, 1)
		signal.Notify(process.hangUps, syscall.SIGHUP)
	}
}

// ReleaseHangUp restores the handling of SIGHUP from before [CatchHangUp].
func ReleaseHangUp() {
	process.Lock()
	defer process.Unlock()
	if process.hangUps != nil {
		signal.Stop(process.hangUps)
		process.hangUps = nil
	}
}
