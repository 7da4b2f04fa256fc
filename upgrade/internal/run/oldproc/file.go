package oldproc

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// An entry is the content of an old process's status file.
type entry struct {
	api.OldProcess
	Order int    `json:"order"`         // higher than that of all earlier old processes
	Ended bool   `json:"ended"`         // the process was not killed
	Cut   string `json:"cut,omitempty"` // the aborted work, from linger.Hooks.End

	Restart string `json:"restart,omitempty"` // the ID of the rolling restart that replaces it; "" in a run

	alive bool
}

// The file keeps its size, so that a full disk cannot prevent an update. maxCut fits even if every byte is escaped.
const fileSize, maxCut = 4096, 500

func entryPath(p binfile.Program, pid int) string { return binfile.OldPath(p) + strconv.Itoa(pid) }

// createEntry creates and locks the status file of this process, and writes e to it.
func createEntry(p binfile.Program, e entry) (*os.File, error) {
	_ = os.Remove(entryPath(p, e.PID)) // a link, or the file of an earlier process with this PID; if it stays, O_EXCL fails
	f, err := os.OpenFile(entryPath(p, e.PID), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(durable.Flock(f), e.write(f)); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return f, nil
}

// write overwrites f with e as JSON, padded to fileSize.
func (e entry) write(f *os.File) error {
	e.Cut = e.Cut[:min(len(e.Cut), maxCut)]
	text, err := json.Marshal(e)
	if err == nil {
		_, err = f.WriteAt(append(text, bytes.Repeat([]byte{' '}, max(0, fileSize-len(text)))...), 0)
	}
	return err
}

// readEntry reads the status file of the old process pid. If the file is just being written, only PID and alive may be
// set.
func readEntry(name string, pid int) (e entry, err error) {
	f, err := os.Open(name)
	if err != nil {
		return e, err
	}
	defer f.Close()
	alive := durable.Flocked(f) // check first, because the last update precedes the exit
	_ = json.NewDecoder(io.LimitReader(f, 2*fileSize)).Decode(&e)
	e.PID, e.alive = pid, alive
	return e, nil
}

// listEntries reads the status files of all old processes except this one, oldest first.
func listEntries(p binfile.Program) (all []entry) {
	if p.Path == "" {
		return nil
	}
	dir, prefix := filepath.Split(binfile.OldPath(p))
	files, _ := os.ReadDir(dir) // without the directory there is no journal either, and no hand-over
	for _, file := range files {
		suffix, ours := strings.CutPrefix(file.Name(), prefix)
		if pid, err := strconv.Atoi(suffix); ours && err == nil && pid > 0 && file.Type().IsRegular() {
			if e, err := readEntry(dir+file.Name(), pid); err == nil && (pid != os.Getpid() || !e.alive) {
				all = append(all, e)
			}
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.Order, b.Order) })
	return all
}

// Finishing reports whether pid is an old process that is only finishing its work after a hand-over, and so is no
// longer the server.
func Finishing(p binfile.Program, pid int) bool {
	e, err := readEntry(entryPath(p, pid), pid)
	return err == nil && e.alive && e.State != api.OldStandby
}

// describeLostWork describes the work that the exited process left unfinished, or returns "" if there was none.
func (e entry) describeLostWork() string {
	what := e.Cut
	if !e.Ended && (e.Connections+e.Jobs > 0 || e.InStop) {
		what = "was killed before it had finished its work"
	}
	if what == "" {
		return ""
	}
	return fmt.Sprintf("the old process %d (%s) %s", e.PID, e.Version, what)
}
