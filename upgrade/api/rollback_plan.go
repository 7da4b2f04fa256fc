package api

// A RollbackAction is what a request for a rollback does.
type RollbackAction string

// These are the actions of a [RollbackPlan].
const (
	RollbackStarts  RollbackAction = "start" // a rollback starts
	RollbackQueued  RollbackAction = "queue" // the upgrade in progress is cancelled, and a rollback follows
	RollbackRepeats RollbackAction = "none"  // nothing changes: the rollback is under way or done, or is not needed
)

// A RollbackPlan is a preview of a request for a rollback that the server would accept.
type RollbackPlan struct {
	// Action is what the request would do. With [RollbackRepeats], all other fields are empty.
	Action RollbackAction `json:"action"`
	// To is the version that the rollback would restore. Pass it in [RollbackOptions.To] to get no other.
	To string `json:"to,omitempty"`
	// Moves lists the members that would change their binary.
	Moves []RollbackMove `json:"moves,omitempty"`
	// Effects describes who rolls back, who stays, and what else changes, in paragraphs.
	Effects []string `json:"effects,omitempty"`
	// Data has a paragraph for each member whose data would be replaced by a copy.
	Data []string `json:"data,omitempty"`
	// Warnings lists the known risks, none of which refuses a rollback.
	Warnings []string `json:"warnings,omitempty"`
	// Risky reports that a warning needs a confirmation of its own: a member may not start again, or its data may not
	// be restored.
	Risky bool `json:"risky,omitempty"`
}

// A RollbackMove is a group of members that roll back from the same version.
type RollbackMove struct {
	// From is the version that the members run.
	From string `json:"from"`
	// Members lists the IDs of the members.
	Members []string `json:"members"`
	// To is the version that they would run.
	To string `json:"to"`
}
