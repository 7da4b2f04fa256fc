package decide

import (
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
)

// Brought is the version that the run is about; "" while nobody knows it. An archive
// without manifest.json does not say it: the new program does, once a start has asked it.
// Programs of an earlier version did not put that on record; then the members tell that
// are done.
func (v View) Brought() string {
	if v.Run.Archive.Version != "" {
		return v.Run.Archive.Version
	}
	for _, m := range v.Members {
		if w := v.LastWord(string(m.ID)); w != nil && w.State == tracking.Done {
			return w.Version
		}
	}
	return ""
}

// Title is the release of a by name: without a version where that is not known.
func Title(a tracking.Archive) string { return strings.TrimSpace(a.Product + " " + a.Version) }
