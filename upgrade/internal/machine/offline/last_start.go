package offline

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
)

// A Start describes the last server that has begun to serve from a binary.
type Start struct {
	// Program is the path of the binary. A copy of the installation must not lead to the original's server.
	Program string `json:"program"`

	// Dirs holds the server's upgrade directory, followed by those of other servers that were running the same binary.
	Dirs []string `json:"dirs"`

	Version string            `json:"version"`
	File    binfile.Stamp     `json:"file"` // the binary that has Version
	Log     crashlog.Location `json:"log"`
}

const (
	// startSize is the unit to which the file is padded. It is overwritten in place, which also works on a full disk.
	startSize = 1024

	maxStartSize = 64 * startSize
)

// NoteStart records that this process serves version from the binary p. dirs is as in Start.
func NoteStart(p binfile.Program, version string, dirs []string) {
	data, err := json.Marshal(Start{
		Program: p.Path,
		Dirs:    dirs,
		Version: version,
		File:    binfile.StampOf(binfile.Info(p)),
		Log:     crashlog.Here(),
	})
	if err != nil {
		return
	}

	path := binfile.StartedPath(p)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		durable.Disown(path)
	} else if f, err = durable.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK); err != nil {
		return
	}
	defer f.Close()
	_, _ = f.Write(append(data, bytes.Repeat([]byte{' '}, startSize-len(data)%startSize)...))
}

// LastStart returns the last start of the binary at path, or the zero Start if none is recorded there.
func LastStart(path string) Start {
	f, err := durable.OpenFile(binfile.StartedPath(binfile.Program{Path: path}), os.O_RDONLY|syscall.O_NONBLOCK)
	if err != nil {
		return Start{}
	}
	defer f.Close()

	// A decoder ignores what a longer, earlier value has left behind.
	var start Start
	if err := json.NewDecoder(io.LimitReader(f, maxStartSize)).Decode(&start); err != nil || start.Program != path {
		return Start{}
	}
	return start
}
