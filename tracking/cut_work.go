package tracking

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
