package crashlog

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Trace manages the file that locates a new binary's log output during one turn.
type Trace struct {
	Program binfile.Program
	Run     string // ID of the run; a file left by another run is ignored
}

// headerSize is the space for the header, which is rewritten in place: the disk may be full by then.
const headerSize = 512

// A header begins the file.
type header struct {
	Run     string `json:"output_of"`
	Started bool   `json:"started,omitempty"` // the new binary has reached upgrade.Probe
	From    mark   `json:"from"`
	To      mark   `json:"to,omitzero"` // zero until the new binary has exited
}

// A mark is a point in the log.
type mark struct {
	At    time.Time `json:"at"`
	Files [2]extent `json:"files"` // standard error, standard output
}

// An extent is the identity and size of a regular file. It is zero for other kinds of files.
type extent struct {
	Device uint64 `json:"device"`
	Inode  uint64 `json:"inode"`
	Size   int64  `json:"size"`
}

// Create creates the file that will locate the new binary's log output if it fails. Call it before that binary is
// installed.
func (t Trace) Create() {
	t.Remove()
	if !supported {
		return
	}

	f, err := os.OpenFile(binfile.OutputPath(t.Program), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	durable.Disown(f.Name())
	defer f.Close()
	header{Run: t.Run, From: now()}.write(f)
}

// Leave records the current log position as the end of the old binary's output. If the new binary fails, only later
// lines are reported.
func (t Trace) Leave() { t.edit(func(h *header) { h.From = now() }) }

// Start records where the new binary's output begins and, if possible, directs its crash reports to the trace file.
// Call it at each start of the new binary, before any file is opened.
func (t Trace) Start() {
	free := crashOutputFree()
	found := t.edit(func(h *header) {
		if !h.Started {
			h.Started = true
			h.From = now()
		}
	})
	if found && free {
		catchCrash(binfile.OutputPath(t.Program))
	}
}

// End records the current log position as the end of the new binary's output, unless an end is already recorded. That
// keeps the restored binary's lines out of the failure report.
func (t Trace) End() {
	t.edit(func(h *header) {
		if h.To.At.IsZero() {
			h.To = now()
		}
	})
}

// Read returns the first panic of the new binary, or else its last log lines. It returns nil if neither is available.
func (t Trace) Read(ctx context.Context) []string {
	f, h := t.open()
	if f == nil {
		return nil
	}
	defer f.Close()
	crash, _ := io.ReadAll(io.LimitReader(f, MaxText))
	if lines := head(crash); lines != nil {
		return lines
	}
	if h.To.At.IsZero() {
		h.To = now()
	}
	return linesBetween(ctx, h.From, h.To)
}

// Remove removes the file that locates a new binary's log output, even if it belongs to another run.
func (t Trace) Remove() { _ = binfile.RemoveOwn(binfile.OutputPath(t.Program)) }

// open returns the trace file and its header, which locates the new binary's log output. The file is positioned after
// the header, where a panic would be. The file is nil if there is none for this run.
func (t Trace) open() (*os.File, header) {
	var h header
	f, err := openOwn(binfile.OutputPath(t.Program), os.O_RDWR)
	if err != nil {
		return nil, h
	}
	data := make([]byte, headerSize)
	if _, err := io.ReadFull(f, data); err != nil || json.Unmarshal(data, &h) != nil || h.Run != t.Run {
		f.Close()
		return nil, h
	}
	return f, h
}

// edit applies change to the log positions stored in this run's trace file, and reports whether that file exists.
func (t Trace) edit(change func(*header)) (found bool) {
	f, h := t.open()
	if f == nil {
		return false
	}
	defer f.Close()
	change(&h)
	h.write(f)
	return true
}

// write stores h at the start of f, padded to headerSize. It ignores errors.
func (h header) write(f *os.File) {
	if data, err := json.Marshal(h); err == nil && len(data) < headerSize {
		data = append(data, bytes.Repeat([]byte{' '}, headerSize-1-len(data))...)
		_, _ = f.WriteAt(append(data, '\n'), 0)
	}
}
