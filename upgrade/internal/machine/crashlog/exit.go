package crashlog

import (
	"bytes"
	"errors"
	"io"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// An Exit classifies how an observed process has ended. Greater values are worse.
type Exit byte

// The values are control characters, which mark a watchdog's note in the trace file.
const (
	ExitUnknown Exit = iota
	ExitClean        // status 0, or a signal that requests a stop
	ExitCrash
	ExitPanic
)

// CatchPanics directs the crash reports of this process to the trace file of p, if the application has not set their
// output.
func CatchPanics(p binfile.Program) {
	if crashOutputFree() {
		catchCrash(binfile.OutputPath(p))
	}
}

// AwaitExit makes TakeExit wait for this process, a watchdog, until it has called note.
func AwaitExit(p binfile.Program) (note func(Exit)) {
	f, err := openOwn(binfile.OutputPath(p), os.O_WRONLY|os.O_APPEND)
	if err != nil {
		return func(Exit) {}
	}
	_ = durable.Flock(f) // without the lock, the next start may miss the note
	return func(e Exit) {
		_, _ = f.Write([]byte{byte(e)})
		f.Close()
	}
}

// TakeExit returns how the last process of p has ended, and leaves an empty trace file for the next one.
func TakeExit(p binfile.Program) Exit {
	f, err := openOwn(binfile.OutputPath(p), os.O_RDWR)
	if err != nil && supported {
		f, err = os.OpenFile(binfile.OutputPath(p), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	}
	if err != nil {
		return ExitUnknown
	}
	defer f.Close()
	for limit := time.Now().Add(time.Second); errors.Is(durable.Flock(f), durable.ErrLocked) && time.Now().Before(limit); {
		time.Sleep(5 * time.Millisecond)
	}
	text, _ := io.ReadAll(io.NewSectionReader(f, headerSize, MaxText))
	_ = f.Truncate(headerSize)
	switch {
	case bytes.ContainsFunc(text, func(r rune) bool { return r > rune(ExitPanic) }): // the runtime's report
		return ExitPanic
	case len(text) > 0:
		return Exit(text[len(text)-1])
	}
	return ExitUnknown
}
