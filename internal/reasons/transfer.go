package reasons

// Archive upload and distribution. [refusal]
const (
	// Another archive is being uploaded to this server.
	UploadInProgress = "UploadInProgress" // Try again when that upload has finished.
	// The archive is larger than this server accepts.
	ArchiveTooLarge = "ArchiveTooLarge" // Make the archive smaller, or raise `Config.MaxArchive`.
	// The request body was truncated.
	BodyEndedEarly = "BodyEndedEarly" // Upload again. Check whether a proxy limits the request size.
	// The upload was aborted and discarded.
	UploadAborted = "UploadAborted" // Upload again.
	// The upload timed out waiting for data.
	UploadStalled = "UploadStalled" // Upload again.
	// The upload exceeded its total time limit.
	UploadTooSlow = "UploadTooSlow" // Use a faster connection, or raise `httpapi.Config.UploadTotal`.
	// The connection was lost during the upload, or before the reply.
	UploadLost = "UploadLost" // Upload again. This is safe even if the archive is already staged.
	// The disk that holds a member's archive store is full. [refusal, member]
	StoreFull = "StoreFull" // Free disk space on that member. If the upload was refused, repeat it.
	// A member cannot read or write its archive store. [refusal, member]
	StoreFailed = "StoreFailed" // Check that member's disk.
	// The archive was removed while members were fetching it.
	Unstaged = "Unstaged" // Stage it again.
	// Some members are still fetching the archive.
	ReplicationIncomplete = "ReplicationIncomplete" // Upload the same archive again to wait for them.
	// The server has no `Config.PeerClient`, so it cannot contact other members. [refusal, member]
	NoPeerClient = "NoPeerClient" // Set it in the application's code.
	// Another member rejects this member's credentials.
	PeerForbidden = "PeerForbidden" // Grant the `peer` permission to `Config.PeerClient` on all members.
	// Another member returned an error without a reason code. [refusal, member]
	PeerFailed = "PeerFailed" // Check that member's log.
	// The archive cannot be fetched from any member that has it. [member]
	HoldersDoNotAnswer = "HoldersDoNotAnswer" // Bring one of those members back. The fetch is retried automatically.
	// The data that a member fetched does not match the archive. [member]
	WrongBytes = "WrongBytes" // Wait for the next attempt. If this persists, check the members in the message.
	// A member was asked for an archive that is not in its copy of the record. [refusal, member]
	NotOnRecord = "NotOnRecord" // No action is needed. The fetch is retried automatically.
	// A member was asked for an archive that it does not have. [refusal, member]
	NotHeld = "NotHeld" // No action is needed. The fetch is retried automatically.
	// A member has reached its limit of concurrent archive transfers. [refusal, member]
	SlotsTaken = "SlotsTaken" // No action is needed. The fetch is retried automatically.
)
