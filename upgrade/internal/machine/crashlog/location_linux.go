package crashlog

import (
	"context"
	"os"
	"strconv"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A Location tells a later process where a server has written its output from some moment on.
type Location struct {
	From  mark      `json:"from"`
	Paths [2]string `json:"paths"`          // of the files in From
	Unit  string    `json:"unit,omitempty"` // the systemd unit, if the output goes to its journal
}

// Here returns the Location of this process's output from now on.
func Here() Location {
	here := Location{From: now()}
	for i, fd := range streams() {
		if here.From.Files[i] != (extent{}) {
			here.Paths[i], _ = os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
		} else if isJournal(fd) {
			here.Unit = sysinfo.SystemdUnit("")
		}
	}
	return here
}

// Read returns the first panic or else the last lines that the server of the binary p has written at l, or nil.
func (l Location) Read(ctx context.Context, p binfile.Program) []string {
	tail := &Tail{program: p, unit: supervisor.Unit{Name: l.Unit}, since: l.From.At}
	defer tail.Close()

	for i, path := range l.Paths {
		if f, err := openOwn(path, os.O_RDONLY); err == nil {
			tail.files = append(tail.files, logFile{f, l.From.Files[i]})
		}
	}
	return tail.Read(ctx)
}
