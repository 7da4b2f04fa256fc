package crashlog

import (
	"context"
	"io"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Tail lets another process read what a server and its successors have written since some moment, even after all of
// them have exited.
type Tail struct {
	program binfile.Program
	unit    supervisor.Unit
	since   time.Time
	files   []logFile // standard error, then standard output, if they are regular files
}

// A logFile is an open log, and its size when the Tail began.
type logFile struct {
	*os.File
	from extent
}

// Follow begins a Tail of the running server pid, whose binary is p. unit is its systemd unit, if any. The caller must
// close the result.
func Follow(p binfile.Program, pid int, unit supervisor.Unit) *Tail {
	t := &Tail{program: p, unit: unit, since: time.Now()}
	for _, fd := range streams() {
		// Reading from a pipe or terminal would take the data from its real reader.
		path := "/proc/" + strconv.Itoa(pid) + "/fd/" + strconv.Itoa(fd)
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue
		}
		if f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOCTTY, 0); err == nil {
			t.files = append(t.files, logFile{f, extentOf(int(f.Fd()))})
		}
	}
	return t
}

// Read returns the first panic or else the last lines, from the log files or the systemd journal. If the log goes
// elsewhere, only a panic in the trace file is available. It returns nil if there is nothing to show.
func (t *Tail) Read(ctx context.Context) []string {
	for _, f := range t.files {
		fd := int(f.Fd())
		if lines := Lines(fileBetween(fd, f.from, extentOf(fd))); lines != nil {
			return lines
		}
	}
	if lines := Lines(journalBetween(ctx, t.unit, t.since, time.Now())); lines != nil {
		return lines
	}
	return t.tracedPanic()
}

// tracedPanic returns the panic in the trace file, unless it is older than t.
func (t *Tail) tracedPanic() []string {
	f, err := openOwn(binfile.OutputPath(t.program), os.O_RDONLY)
	if err != nil {
		return nil
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil || info.ModTime().Before(t.since) {
		return nil
	}
	text, _ := io.ReadAll(io.NewSectionReader(f, headerSize, MaxText))
	if !crashLine().Match(text) { // the file may hold only the marks of exits
		return nil
	}
	return Lines(text)
}

// Close closes the log files.
func (t *Tail) Close() {
	for _, f := range t.files {
		f.Close()
	}
}
