package datafiles

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Restorable returns nil if member, whose data status is s, can restore its data from a copy in a rollback to the
// version to. Otherwise it returns a refusal with the reason.
func Restorable(member string, s *api.StatusData, to string) *api.Refusal {
	refusal := &api.Refusal{
		Kind:   api.NotReady,
		Reason: reasons.NoCopy,
		Member: member,
		Remedy: "roll back without restoring the data, or restore a backup manually",
	}

	switch {
	case s == nil:
		refusal.Message = member + " keeps no copies of its data"
	case s.Replicated:
		refusal.Reason = reasons.DataReplicated
		refusal.Message = member + " does not restore a copy: " + ErrReplicated.Error()
		refusal.Remedy = "roll back without restoring the data, or restore a backup of the whole cluster"
	case s.CopyFor(to) == nil:
		refusal.Message = fmt.Sprintf("%s has no copy of its data for %s", member, to)
	default:
		return nil
	}
	return refusal
}
