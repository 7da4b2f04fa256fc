// Package barrier records that a packaged server's data can no longer be used by older versions. Such a server has no
// journal, because it cannot write next to its binary, so the barrier is a file in its upgrade directory.
package barrier

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/version"
)

// The names of the files, one for each cause.
const (
	NoWayBack  = "no-way-back.json" // permanent
	Unreadable = "unreadable.json"  // lasts until the Readable hook no longer objects
)

// variable passes a Barrier to Boot, because an application may call NoWayBack before it has configured the engine.
const variable = "LEADERLAST_BARRIER"

// A Barrier is one process's access to the files. With an empty Dir, it stores and bars nothing.
type Barrier struct {
	Dir  string
	From archive.Digest // the binary that has restarted into this one; "" if unknown
}

// A mark is the content of a file.
type mark struct {
	Version string         `json:"version"` // of the binary that wrote it
	Program archive.Digest `json:"program"`
	From    archive.Digest `json:"from,omitempty"` // Barrier.From
	Why     string         `json:"why"`
}

// Pass offers b to the next call of Take, in this process or its successor.
func (b Barrier) Pass() { startup.Setenv(variable, string(b.From)+" "+b.Dir) }

// Take removes and returns the Barrier that was passed, or the zero value.
func Take() Barrier {
	from, dir, _ := strings.Cut(startup.Getenv(variable), " ")
	startup.Unsetenv(variable)
	return Barrier{dir, archive.Digest(from)}
}

// read returns the mark in the named file, or the zero mark if there is none. A server may lack access to Dir.
func (b Barrier) read(name string) (m mark, err error) {
	path := filepath.Join(b.Dir, name)
	if info, err := os.Stat(path); b.Dir == "" || err != nil || !info.Mode().IsRegular() {
		return m, nil
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	return m, err
}

// Set durably records in the named file why the given binary bars older ones. If why is "", it removes the file, unless
// another binary has written it.
func (b Barrier) Set(name, version string, program archive.Digest, why string) error {
	stored, _ := b.read(name)
	ownFile := stored.Program == program
	if why == "" {
		if ownFile {
			return os.Remove(filepath.Join(b.Dir, name))
		}
		return nil
	}
	if ownFile || b.Dir == "" {
		return nil
	}

	text, _ := json.Marshal(mark{Version: version, Program: program, From: b.From, Why: why})
	return durable.WriteFile(filepath.Join(b.Dir, name), append(text, '\n'), 0o600)
}

// Check returns an error if one of the named files, or any if none is named, bars a binary. A file bars older versions,
// and the binary that its writer replaced, unless that is newer. program may be "".
func (b Barrier) Check(candidate string, program archive.Digest, names ...string) error {
	if names == nil {
		names = []string{NoWayBack, Unreadable}
	}
	for _, name := range names {
		m, err := b.read(name)
		order, ordered := version.Compare(candidate, m.Version)
		replaced := program != "" && program == m.From
		path := filepath.Join(b.Dir, name)
		switch {
		case err != nil:
			return fmt.Errorf("%s may bar %s, and is not readable: %w", path, candidate, err)
		case ordered && order < 0, replaced && order == 0:
			return fmt.Errorf("%s, according to %s", m.Why, path)
		}
	}
	return nil
}

// RaisedBy reports whether the binary with that digest has barred older ones.
func (b Barrier) RaisedBy(program archive.Digest) bool {
	permanent, _ := b.read(NoWayBack)
	objection, _ := b.read(Unreadable)
	return program != "" && (permanent.Program == program || objection.Program == program)
}

// Admit returns an error if the running binary is barred, and so must not start. After a restart with From, it skips
// the slow call of digest: clients are waiting, and the old process has checked that digest.
func (b Barrier) Admit(ctx context.Context, running string, digest func(context.Context) (archive.Digest, error)) error {
	var program archive.Digest
	for _, name := range []string{NoWayBack, Unreadable} {
		if m, _ := b.read(name); m.From != "" && b.From == "" {
			program, _ = digest(ctx)
		}
	}
	if err := b.Check(running, program); err != nil {
		return fmt.Errorf("version %s must not use this server's data: %w; install a newer version, "+
			"or restore a backup of the data and remove that file", running, err)
	}
	return nil
}
