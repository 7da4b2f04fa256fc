package tracking

import "slices"

const maxCutLines = 8

// CutWork lists the requests, connections and jobs that restarts have aborted. It copies the member.cut events from a
// run's event log, so that they remain when the log drops old lines. Its size does not depend on the number of members.
type CutWork struct {
	// Run is the ID of the run that this value belongs to. A binary that does not know the value may carry it into
	// another run.
	Run string `json:"run"`

	// Total is the number of events about aborted work, including those omitted from Lines.
	Total int `json:"total"`

	// Lines holds the first eight events, numbered from 1.
	Lines []Line `json:"lines"`

	// Jobs reports that not only requests and connections were aborted, but the application's own work: its Stop hook
	// failed or ran out of time, or it was still busy after BusyTimeout.
	Jobs bool `json:"jobs,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// CutWork returns the requests, connections and jobs that restarts aborted during r, or nil if there were none.
func (r Run) CutWork() *CutWork {
	if r.Cut == nil || r.Cut.Run != r.ID {
		return nil
	}
	return r.Cut
}

// MarkCutJobs sets [CutWork.Jobs], after an event of type member.cut was added. It does not change copies of r.
func (r *Run) MarkCutJobs() {
	if old := r.CutWork(); old != nil {
		marked := *old
		marked.Jobs = true
		r.Cut = &marked
	}
}

// noteCut counts l, an event about requests or jobs that a restart has aborted. It keeps the first few in r.Cut, so
// that they remain when the event log drops old lines. It does not change copies of r.
func (r *Run) noteCut(l Line) {
	c := CutWork{Run: r.ID}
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
