package api

import (
	"strings"
	"time"
)

// StatusData are the data of a member, and what the library keeps of them.
type StatusData struct {
	Path string `json:"path"`

	// Outcome says what became of them when the program that runs came back to them, as in
	// tracking.DataOutcome; "" if it did not.
	Outcome string `json:"outcome,omitempty"`
	Text    string `json:"text,omitempty"`
	Rest    string `json:"rest,omitempty"`

	// A commit removes all of these. Of the copies for one version the latest comes first.
	Copies []DataFile `json:"copies"`
	Aside  []DataFile `json:"aside"` // data that a copy has replaced: what clients wrote may be only there

	Replicated bool `json:"replicated,omitempty"` // so they are never restored

	// PreviousUnchecked says that the kept program has an earlier version of the library, and
	// does not check the data when a rollback starts it.
	PreviousUnchecked bool `json:"previous_unchecked,omitempty"`
}

// A DataFile is a copy of data, or data that were put aside.
type DataFile struct {
	Path    string    `json:"path"`
	Version string    `json:"version,omitempty"` // that a copy belongs to
	Written time.Time `json:"written_at"`        // last, by the server
	Size    int64     `json:"size"`              // bytes
}

// CopyFor returns the latest copy for version, nil if there is none. d may be nil.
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
