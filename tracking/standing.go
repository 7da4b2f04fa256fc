package tracking

// A Standing is what a member of a cluster reports about its replica and its leadership while a run is under way. It
// is zero if there is nothing to report, and counts only if Boot is that of the Report.
type Standing struct {
	Boot string `json:"boot"`

	Stalled bool   `json:"stalled,omitempty"` // it reads the record, but has stopped applying the log
	Damaged string `json:"damaged,omitempty"` // why its replica may differ from the others

	// NoRollback says why its new binary may not be rolled back without an operator.
	NoRollback string `json:"no_rollback,omitempty"`

	// What its new binary has done as the leader in the run Run. LeaderFailure continues a sentence that begins with
	// the version.
	Run           string `json:"run,omitempty"`
	LeaderCrashes int    `json:"leader_crashes,omitempty"`
	LeaderFailure string `json:"leader_failure,omitempty"`

	Extra Extra `json:"-"`
}
