// Package oldfile reads and writes the status file of an old process: one that has handed over its sockets, and is
// finishing its work. The process locks the file until it exits, so any other process can tell whether it still runs.
package oldfile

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

// An Entry is the content of an old process's status file.
type Entry struct {
	api.OldProcess
	Order int    `json:"order"`         // higher than that of all earlier old processes
	Ended bool   `json:"ended"`         // the process was not killed
	Cut   string `json:"cut,omitempty"` // the aborted work, from linger.Hooks.End

	Restart string `json:"restart,omitempty"` // the ID of the rolling restart that replaces it; "" in a run

	Alive bool   `json:"-"` // the file is locked
	File  string `json:"-"` // its path
}

// Size is the fixed size of the file, so that a full disk cannot prevent an update. maxCut fits even if every byte is
// escaped.
const Size, maxCut = 4096, 500

// Path returns the path of the status file for pid, an old process of the binary p that is finishing its work after a
// hand-over.
func Path(p binfile.Program, pid int) string { return binfile.OldPath(p) + strconv.Itoa(pid) }

// Create creates and locks the status file of this process, and writes e to it. The lock shows other processes that
// this one is still running after it has handed over its sockets.
func Create(p binfile.Program, e Entry) (*os.File, error) {
	_ = os.Remove(Path(p, e.PID)) // a link, or the file of an earlier process with this PID; if it stays, O_EXCL fails
	f, err := os.OpenFile(Path(p, e.PID), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	durable.Disown(f.Name())
	if err := errors.Join(durable.Flock(f), e.Write(f)); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return f, nil
}

// Write overwrites f with e as JSON, padded to Size. The fixed size lets an update succeed on a full disk.
func (e Entry) Write(f *os.File) error {
	e.Cut = e.Cut[:min(len(e.Cut), maxCut)]
	text, err := json.Marshal(e)
	if err == nil {
		_, err = f.WriteAt(append(text, bytes.Repeat([]byte{' '}, max(0, Size-len(text)))...), 0)
	}
	return err
}

// Read reads the status file of the old process pid. If the file is just being written, only PID and Alive may be
// set.
func Read(name string, pid int) (e Entry, err error) {
	f, err := os.Open(name)
	if err != nil {
		return e, err
	}
	defer f.Close()
	alive := durable.Flocked(f) // check first, because the last update precedes the exit
	_ = json.NewDecoder(io.LimitReader(f, 2*Size)).Decode(&e)
	e.PID = pid
	e.Alive = alive
	e.File = name
	return e, nil
}

// In returns the stand-in for p whose status files are in the upgrade directory dir, as those of a packaged server are.
func In(dir string, p binfile.Program) binfile.Program {
	return binfile.Program{Path: filepath.Join(cmp.Or(dir, p.Dir()), p.Base())}
}

// List reads the status files of all old processes except this one, oldest first. They are next to the binary p, or in
// the upgrade directory dir, which may be "".
func List(p binfile.Program, dir string) []Entry {
	if p.Path == "" {
		return nil
	}
	all := list(p)
	if other := In(dir, p); other.Path != p.Path {
		all = append(all, list(other)...)
	}
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(a.Order, b.Order) })
	return all
}

// list reads the status files next to p.
func list(p binfile.Program) (all []Entry) {
	dir, prefix := filepath.Split(binfile.OldPath(p))
	files, _ := os.ReadDir(dir) // without the directory there is no journal either, and no hand-over
	for _, file := range files {
		suffix, ours := strings.CutPrefix(file.Name(), prefix)
		pid, err := strconv.Atoi(suffix)
		isPID := err == nil && pid > 0
		if !ours || !isPID || !file.Type().IsRegular() {
			continue
		}

		entry, err := Read(dir+file.Name(), pid)
		isSelf := pid == os.Getpid() && entry.Alive // otherwise an earlier process had this PID
		if err == nil && !isSelf {
			all = append(all, entry)
		}
	}
	return all
}

// Finishing reports whether pid is an old process that is only finishing its work after a hand-over, and so is no
// longer the server.
func Finishing(p binfile.Program, pid int) bool {
	e, err := Read(Path(p, pid), pid)
	return err == nil && e.Alive && e.State != api.OldStandby
}

// DescribeLostWork describes the work that the exited process left unfinished, or returns "" if there was none.
func (e Entry) DescribeLostWork() string {
	what := e.Cut
	hadWork := e.Connections+e.Jobs > 0 || e.InStop
	if !e.Ended && hadWork {
		what = "was killed before it had finished its work"
	}
	if what == "" {
		return ""
	}
	return fmt.Sprintf("the old process %d (%s) %s", e.PID, e.Version, what)
}
