package api

import (
	"strings"
	"time"
)

// StatusData describes a member's application data, and the copies of it that the library keeps for a rollback.
type StatusData struct {
	// Path is the file or directory that holds the data.
	Path string `json:"path"`

	// Outcome is what happened to the data in the rollback to the running binary: "kept", "unchecked" or "replaced". It
	// is empty if there was no rollback. See [tracking.DataOutcome].
	Outcome string `json:"outcome,omitempty"`
	// Text describes Outcome in words.
	Text string `json:"text,omitempty"`
	// Rest is the path of the data that is not in use after the rollback: the copy, or the data that the copy replaced.
	Rest string `json:"rest,omitempty"`

	// Copies lists the copies of the data, for each version the newest first. A commit deletes them.
	Copies []DataFile `json:"copies"`
	// Aside lists data that was set aside when a copy was restored. It may hold the only record of some client writes.
	// A commit deletes it.
	Aside []DataFile `json:"aside"`

	// Replicated reports that the data is replicated between members, so that a copy is never restored.
	Replicated bool `json:"replicated,omitempty"`
}

// A DataObstacle keeps a member's previous binary from using the application's data as they are. A rollback then needs
// [RollbackOptions.RestoreData].
type DataObstacle struct {
	// Version is the version of the previous binary.
	Version string `json:"version"`
	// Unvouched reports that only a hook is missing to confirm that Version can read a database. Otherwise Version has
	// refused the data, or the Readable hook has objected when it was last asked.
	Unvouched bool `json:"unvouched,omitempty"`
}

// A DataFile describes a copy of the application's data, or data that was set aside when a copy was restored.
type DataFile struct {
	// Path is the location of the file or directory.
	Path string `json:"path"`
	// Version is the version for whose rollback a copy is kept.
	Version string `json:"version,omitempty"`
	// Written is the time at which the server last wrote this data.
	Written time.Time `json:"written_at"`
	// Size is the size of the data in bytes.
	Size int64 `json:"size"`
}

// CopyFor returns the newest data copy that is kept for a rollback to version, or nil if there is none. d may be nil.
func (d *StatusData) CopyFor(version string) *DataFile {
	if d == nil {
		return nil
	}
	for i, c := range d.Copies {
		if c.Version == strings.ReplaceAll(version, "/", "_") { // as in the name of its file
			return &d.Copies[i]
		}
	}
	return nil
}
