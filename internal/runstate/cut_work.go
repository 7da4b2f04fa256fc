package runstate

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

const maxCutLines = 8

// CutWork returns the requests, connections and jobs that restarts aborted during r, or nil if there were none.
func (r Run) CutWork() *tracking.CutWork {
	if r.Cut == nil || r.Cut.Run != r.ID {
		return nil
	}
	return r.Cut
}

// MarkCutJobs sets [tracking.CutWork.Jobs], after an event of type member.cut was added. It does not change copies of
// r.
func (r *Run) MarkCutJobs() {
	if old := r.CutWork(); old != nil {
		marked := *old
		marked.Jobs = true
		r.Cut = &marked
	}
}

// noteCut counts l, an event about requests or jobs that a restart has aborted. It keeps the first few in r.Cut, so
// that they remain when the event log drops old lines. It does not change copies of r.
func (r *Run) noteCut(l tracking.Line) {
	c := tracking.CutWork{Run: r.ID}
	if old := r.CutWork(); old != nil {
		c = *old
	}
	c.Total++
	l.Seq = c.Total
	if len(c.Lines) < maxCutLines {
		c.Lines = append(slices.Clip(c.Lines), l)
	}
	r.Cut = &c
}
