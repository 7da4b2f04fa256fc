package reasons

// What is wrong with a feed, or with a download from it.
const (
	// The server follows no feed.
	NoFeed = "NoFeed"
	// The feed has not been read yet.
	FeedNotRead = "FeedNotRead"
	// The feed cannot be fetched.
	FeedUnreachable = "FeedUnreachable"
	// A web page, such as a login page, came in place of the feed or an archive.
	WebPage = "WebPage"
	// The feed ends before its signature does.
	FeedCutOff = "FeedCutOff"
	// The feed has more than 128 KiB.
	FeedTooLarge = "FeedTooLarge"
	// The file is no feed, is that of another product, or has a newer format.
	FeedInvalid = "FeedInvalid"
	// No trusted key has signed the feed, or it was changed since.
	FeedUntrusted = "FeedUntrusted"
	// The feed is older than one that this machine has seen, or differs from that with the same serial.
	FeedReplayed = "FeedReplayed"
	// The feed has expired, so nothing is installed from it.
	FeedExpired = "FeedExpired"
	// The archive cannot be downloaded.
	DownloadFailed = "DownloadFailed"
	// The archive at the source is shorter than the feed says.
	DownloadCutOff = "DownloadCutOff"
	// The archive at the source is larger or other than the feed says.
	DownloadMismatch = "DownloadMismatch"
)

// Why a release of the feed is not installed.
const (
	// The feed has no newer release in this channel.
	UpToDate = "UpToDate"
	// The policy is off, notify or download, so a person has to go on.
	PolicyTells = "PolicyTells"
	// The maintainer has withdrawn the release.
	Withdrawn = "Withdrawn"
	// The maintainer has paused the release.
	ReleasePaused = "ReleasePaused"
	// The counter of the release is below the highest one that was installed here.
	BelowFloor = "BelowFloor"
	// The release was put back, rolled back or removed here, or its run did not finish.
	TriedBefore = "TriedBefore"
	// An earlier release has to be installed first.
	RequiredFirst = "RequiredFirst"
	// The release that runs has to be committed before a later one is installed.
	AwaitsCommit = "AwaitsCommit"
	// It cannot be told whether the release is newer than what runs, or by how much.
	VersionUnknown = "VersionUnknown"
	// The release is a larger step than the policy allows.
	BeyondPolicy = "BeyondPolicy"
	// The phased roll-out of the release has not reached this cluster yet.
	NotInPhase = "NotInPhase"
	// The cluster has not known the release for the minimum age yet.
	TooYoung = "TooYoung"
	// The maintenance window is closed.
	OutsideWindow = "OutsideWindow"
	// An automatic run has begun less than a day ago, and is not committed.
	DailyLimit = "DailyLimit"
	// The members run different versions, so nothing is installed by itself.
	MixedVersions = "MixedVersions"
	// A member is downloading a release.
	Downloading = "Downloading"
	// A member is in its bake time, or has not confirmed that it has left it.
	Baking = "Baking"
)

// Why a feed is not changed.
const (
	// There is no feed in the folder.
	FeedMissing = "FeedMissing"
	// The folder has a feed already.
	FeedExists = "FeedExists"
	// Another command is changing the feed in that folder.
	FeedBusy = "FeedBusy"
	// That version is published already, with other contents.
	ReleaseExists = "ReleaseExists"
	// The feed has no release of that version.
	NoSuchRelease = "NoSuchRelease"
	// The counter of the release would lock servers out of a newer version, or does not follow from its version.
	CounterOrder = "CounterOrder"
)
