package preview

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// restoredData returns a text for each member whose data the rollback replaces by a copy.
func (r *rollback) restoredData() (texts []string) {
	if !r.RestoreData {
		return nil
	}

	for _, member := range r.status.Members {
		dataCopy := member.Data.CopyFor(r.To)
		if dataCopy == nil || !r.moving[member.ID] {
			continue
		}

		where := " on " + member.ID
		if situation.Single(r.status) {
			where = ""
		}
		texts = append(texts, RestoreText(where, *dataCopy))
	}
	return texts
}

// RestoreText explains what happens to the current data when dataCopy is restored. where is "" or " on ID".
func RestoreText(where string, dataCopy api.DataFile) string {
	text := fmt.Sprintf("The data%s is replaced by its copy %s (%s, last written %s).",
		where, dataCopy.Path, humanize.Bytes(dataCopy.Size), dataCopy.Written.UTC().Format(time.RFC3339))
	if dataCopy.Size == 0 {
		return text + " That copy is EMPTY: all data is set aside, and kept until a commit."
	}
	return text + " Later writes are set aside, and kept until a commit."
}
