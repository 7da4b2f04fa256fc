package crashlog

import (
	"bytes"
	"errors"
	"io"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/sigaction"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// An Exit classifies how an observed process has ended. Greater values are worse.
type Exit byte

// The values are control characters, which mark a watchdog's note in the trace file.
const (
	ExitUnknown   Exit = iota
	ExitClean          // status 0, or a signal that requests a stop
	ExitRequested      // the process has received SIGTERM or SIGINT, and has not panicked
	ExitCrash
	ExitPanic
)

// stopMark is what a process appends to the trace file when it receives SIGTERM or SIGINT. Every library version drops
// empty lines from the output of a failed binary.
const stopMark = '\n'

// CatchPanics directs the crash reports of this process to the trace file of p, if the application has not set their
// output.
func CatchPanics(p binfile.Program) {
	if crashOutputFree() {
		catchCrash(binfile.OutputPath(p))
	}
}

// MarkStops makes this process mark the trace file of p whenever it receives SIGTERM or SIGINT, before the application
// can react. It lasts until [EndMarks].
func MarkStops(p binfile.Program) { sigaction.MarkStops(binfile.OutputPath(p), stopMark) }

// EndMarks undoes [MarkStops].
func EndMarks() { sigaction.MarkStops("", stopMark) }

// ForgetStop removes the mark of a stop signal from the trace file of p, if that signal came at least age ago.
func ForgetStop(p binfile.Program, age time.Duration) {
	f, err := openOwn(binfile.OutputPath(p), os.O_RDWR)
	if err != nil {
		return
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return
	}
	isRecent := age > 0 && time.Since(info.ModTime()) < age
	if !isRecent && readExit(f) == ExitRequested {
		_ = f.Truncate(headerSize)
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
		durable.Disown(binfile.OutputPath(p))
	}
	if err != nil {
		return ExitUnknown
	}
	defer f.Close()

	// A watchdog holds the lock until it has noted the exit.
	limit := time.Now().Add(time.Second)
	for errors.Is(durable.Flock(f), durable.ErrLocked) && time.Now().Before(limit) {
		time.Sleep(5 * time.Millisecond)
	}

	exit := readExit(f)
	_ = f.Truncate(headerSize)
	return exit
}

// PeekExit is like [TakeExit], but neither waits for a watchdog nor changes the file.
func PeekExit(p binfile.Program) Exit {
	f, err := openOwn(binfile.OutputPath(p), os.O_RDONLY)
	if err != nil {
		return ExitUnknown
	}
	defer f.Close()
	return readExit(f)
}

// readExit returns what the trace file f shows about the exit of the last process.
func readExit(f *os.File) Exit {
	text, _ := io.ReadAll(io.NewSectionReader(f, headerSize, MaxText))
	isCrashReport := func(r rune) bool { return r > rune(ExitPanic) && r != stopMark }
	switch {
	case bytes.ContainsFunc(text, isCrashReport):
		return ExitPanic
	case bytes.ContainsRune(text, stopMark):
		return ExitRequested
	case len(text) > 0:
		return Exit(text[len(text)-1])
	}
	return ExitUnknown
}
