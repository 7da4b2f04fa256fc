package api

// An OlderLibrary lists what some binaries in a [PlanReport] lack, because they were built with an older version of
// this library. A plan states each lack once, so a binary may appear in several entries.
//
// If the server is too old to send these entries, the plan command adds one for it, which names no binary.
type OlderLibrary struct {
	// Versions lists the library versions of these binaries, as in [StatusMember.LibraryVersion].
	Versions []string `json:"library_versions"`
	// Members lists the IDs of the members that run such a binary.
	Members []string `json:"members,omitempty"`
	// Release is the version of the new binary, if it is one of them. That is known only once it is staged.
	Release string `json:"release,omitempty"`
	// RollbackTarget is the version of the previous binary, if it is one of them and the upgrade does not replace it.
	RollbackTarget string `json:"rollback_target,omitempty"`
	// Lacks describes the limitations and their consequences, one each. The wording may change.
	Lacks []string `json:"lacks"`
}
