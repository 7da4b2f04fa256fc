package crashlog

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/internal/scan"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Trace is the file for one turn of a program.
type Trace struct {
	Program binfile.Program
	Run     string // a file that is left from another one does not count
}

// headerSize is the space for the header, which is rewritten in place: the disk may be full by then.
const headerSize = 512

// A header begins the file.
type header struct {
	Run     string `json:"output_of"`
	Started bool   `json:"started,omitempty"` // the new program has come to Probe
	From    mark   `json:"from"`
	To      mark   `json:"to,omitzero"` // zero until the new program has ended
}

// A mark is a point in the log.
type mark struct {
	At    time.Time `json:"at"`
	Files [2]extent `json:"files"` // standard error, standard output
}

// An extent is how long a regular file was; zero for anything else.
type extent struct {
	Device uint64 `json:"device"`
	Inode  uint64 `json:"inode"`
	Size   int64  `json:"size"`
}

// Create makes the file before the binary at next is installed. An earlier version gets none: it would never remove it.
func (t Trace) Create(next string) {
	t.Remove()
	if !supported || !scan.File(next, `json:"output_of"`) {
		return
	}
	f, err := os.OpenFile(binfile.OutputPath(t.Program), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	header{Run: t.Run, From: now()}.write(f)
}

// Leave notes that the old program has written its last line.
func (t Trace) Leave() { t.edit(func(h *header) { h.From = now() }) }

// Start is called at each start of the new program, before it opens anything.
func (t Trace) Start() {
	free := crashOutputFree()
	found := t.edit(func(h *header) {
		if !h.Started {
			h.Started, h.From = true, now()
		}
	})
	if found && free {
		catchCrash(binfile.OutputPath(t.Program))
	}
}

// End notes that the new program has written its last line, unless that is noted already.
func (t Trace) End() {
	t.edit(func(h *header) {
		if h.To.At.IsZero() {
			h.To = now()
		}
	})
}

// Read returns the first panic of the new program, or else its last lines; nil if they cannot be had.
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

// Remove removes the file, of whichever run it is.
func (t Trace) Remove() { _ = binfile.RemoveOwn(binfile.OutputPath(t.Program)) }

// open returns the file, positioned after its header; nil if there is none of this run.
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

func (h header) write(f *os.File) {
	if data, err := json.Marshal(h); err == nil && len(data) < headerSize {
		data = append(data, bytes.Repeat([]byte{' '}, headerSize-1-len(data))...)
		_, _ = f.WriteAt(append(data, '\n'), 0)
	}
}
