package upgrade

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/staging"
)

// noteShortage remembers whether the last step has failed for lack of disk space or of
// descriptors. The record cannot tell that to the operator: it may be what is not written.
func (o *Orchestrator) noteShortage(err error) {
	var todo string
	switch {
	case durable.NoRoom(err):
		todo = "free space on that disk"
	case durable.NoDescriptor(err):
		todo = staging.FreeDescriptors
	default:
		o.remember(func(m *memory) { m.shortage = nil })
		return
	}
	w := &tracking.Waiting{
		Reason: api.ReasonOutOfResources, Member: o.self, Because: []string{o.self}, Since: time.Now().UTC(),
		Message: o.self + " cannot go on: " + err.Error(), Do: todo + "; it tries again by itself",
	}
	o.remember(func(m *memory) {
		// The first message stays: each try names another temporary file.
		if m.shortage == nil || m.shortage.Do != w.Do {
			m.shortage = w
		}
	})
}

// shortageOr returns the shortage that holds this member up, and w if there is none.
func (o *Orchestrator) shortageOr(w *tracking.Waiting) *tracking.Waiting {
	o.remember(func(m *memory) {
		if m.shortage != nil {
			own := *m.shortage
			w = &own
		}
	})
	return w
}
