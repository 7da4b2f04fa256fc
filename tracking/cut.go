package tracking

import "slices"

const maxCutLines = 8

// CutWork repeats the transcript lines of the type member.cut: the requests, connections and jobs that restarts have
// aborted. It outlasts the transcript, and its size does not depend on the number of members.
type CutWork struct {
	Run   string `json:"run"`   // a binary that does not know it keeps it, perhaps in another run
	Total int    `json:"total"` // lines
	Lines []Line `json:"lines"` // the first eight, numbered from 1

	Extra Extra `json:"-"`
}

// CutWork returns what was cut in r; nil if nothing was.
func (r Run) CutWork() *CutWork {
	if r.Cut == nil || r.Cut.Run != r.ID {
		return nil
	}
	return r.Cut
}

// noteCut adds l to r.Cut, without changing copies of r.
func (r *Run) noteCut(l Line) {
	c := CutWork{Run: r.ID}
	if old := r.CutWork(); old != nil {
		c = *old
	}
	c.Total++
	if l.Seq = c.Total; len(c.Lines) < maxCutLines {
		c.Lines = append(slices.Clip(c.Lines), l)
	}
	r.Cut = &c
}
