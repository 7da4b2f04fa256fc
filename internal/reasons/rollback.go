package reasons

// Why a rollback, a commit or the command put-back is refused, or a rollback fails.
const (
	// The program to roll back to is not kept.
	NoPrevious = "NoPrevious"
	// The kept program cannot be read, or is not the file that was kept.
	PreviousChanged = "PreviousChanged"
	// The kept program is the one that runs.
	PreviousIsRunning = "PreviousIsRunning"
	// The previous version cannot read the data as they are now.
	DataNotReadable = "DataNotReadable"
	// The member has no copy of the data that it can restore in this way.
	NoCopy = "NoCopy"
	// The data are replicated, so no member restores a copy of its own.
	DataReplicated = "DataReplicated"
	// A rollback would go to another version than the one that was named.
	OtherTarget = "OtherTarget"
	// A commit has removed the previous program.
	Committed = "Committed"
	// The run cannot be committed: it has not finished on all members, or one is still on trial.
	NotFinished = "NotFinished"
	// No member keeps a previous program.
	NothingToCommit = "NothingToCommit"
	// The schema cannot be declared unchanged: that NoWayBack is not the limit, or a newer member serves.
	NotRetractable = "NotRetractable"
	// NoWayBack is refused, because an operator has declared that this release left the schema unchanged.
	SchemaUnchanged = "SchemaUnchanged"
	// No program is on trial at that path, and no previous one is kept.
	NotOnTrial = "NotOnTrial"
	// It is not clear which of the kept programs to put back.
	NotChosen = "NotChosen"
	// The data have been replaced by their copy already.
	Restored = "Restored"
	// The program was accepted and its server answers, so put-back leaves it alone.
	ServerAnswers = "ServerAnswers"
	// The server listens, but put-back could not ask it whether it answers.
	ServerNotAsked = "ServerNotAsked"
	// The user of put-back may not touch the files or the process of the server.
	NotPermitted = "NotPermitted"
)
