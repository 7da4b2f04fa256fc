package reasons

// Why an archive does not reach a server, or the other members.
const (
	// Another archive is being uploaded to this server.
	UploadInProgress = "UploadInProgress"
	// The archive is larger than this server accepts.
	ArchiveTooLarge = "ArchiveTooLarge"
	// The body of the request ended early.
	BodyEndedEarly = "BodyEndedEarly"
	// The upload was aborted, and nothing of it was kept.
	UploadAborted = "UploadAborted"
	// No bytes of the upload arrived for too long.
	UploadStalled = "UploadStalled"
	// The upload as a whole took too long.
	UploadTooSlow = "UploadTooSlow"
	// The connection was lost during the upload, or before the reply.
	UploadLost = "UploadLost"
	// The disk of a member's archive store has no space for the archive.
	StoreFull = "StoreFull"
	// The archive store of a member cannot be written or read.
	StoreFailed = "StoreFailed"
	// The archive was removed while members were fetching it.
	Unstaged = "Unstaged"
	// Not every member holds the archive yet, and they go on fetching it.
	ReplicationIncomplete = "ReplicationIncomplete"
	// The server has no Config.PeerClient, so it cannot ask the other members.
	NoPeerClient = "NoPeerClient"
	// A member rejects the credentials of this one.
	PeerForbidden = "PeerForbidden"
	// Another member answered with an error, and named no reason.
	PeerFailed = "PeerFailed"
	// No member that holds the archive delivers it.
	HoldersDoNotAnswer = "HoldersDoNotAnswer"
	// The bytes that a member fetched are not those of the archive.
	WrongBytes = "WrongBytes"
	// A member was asked for an archive that its record does not name.
	NotOnRecord = "NotOnRecord"
	// A member was asked for an archive that it does not hold.
	NotHeld = "NotHeld"
	// A member is already sending the archive to as many others as it may.
	SlotsTaken = "SlotsTaken"
)
