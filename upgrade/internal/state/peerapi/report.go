package peerapi

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A Report is the state that a member reports when another member queries it. It is available even while nothing is
// staged, and producing it writes nothing.
type Report struct {
	// Member is the ID of the reporting member.
	Member string `json:"member"`
	// Boot identifies the member's process, and changes at every restart.
	Boot string `json:"boot"`
	// Version is the version that the member runs.
	Version string `json:"version"`
	// Program is the digest of the running binary.
	Program string `json:"program,omitempty"`
	// Platform is the platform of the running binary, such as "linux/amd64".
	Platform string `json:"platform"`
	// Previous is the version of the binary that is kept for a rollback, if any.
	Previous string `json:"previous,omitempty"`
	// Revoked lists the keys that signed the Previous release, and that the member no longer trusts.
	Revoked []string `json:"revoked,omitempty"`
	// Reads lists the format versions of the shared upgrade state that the member can read.
	Reads []int `json:"reads"`
	// Writes is the format version of the shared upgrade state that the member writes.
	Writes int `json:"writes"`
	// Ready reports whether the application's Ready hook succeeds, or the operator has waived it.
	Ready bool `json:"ready"`
	// Trouble is the reason why the member is not ready.
	Trouble string `json:"trouble,omitempty"`
	// FailsRequests reports that the member has only failed on some route since its rolling restart or drain.
	FailsRequests bool `json:"fails_requests,omitempty"`

	// Journal is the error from reading the member's journal, its local upgrade state. It is normally empty.
	Journal string `json:"journal,omitempty"`
	// Leader is the ID of the cluster's leader, if the member has seen one moments ago.
	Leader string `json:"leader,omitempty"`
	// At is the time at which the report was made.
	At time.Time `json:"at"`

	// Features lists the library features that the process identified by Boot supports. See [runstate.Report].
	Features []string `json:"features,omitempty"`

	// Zone is the member's failure domain, if it has one.
	Zone string `json:"zone,omitempty"`

	// OnTrial reports that the member's binary is new and not yet accepted, even if its turn in the run has ended.
	OnTrial bool `json:"on_trial,omitempty"`
	// NoWayBack reports that the member's binary has declared its upgrade irreversible.
	NoWayBack bool `json:"no_way_back,omitempty"`

	// AtPath is [api.AtPathOther] or [api.AtPathNone] if the running binary was replaced or deleted on disk.
	AtPath string `json:"at_path,omitempty"`
	// ProgramPath is the path of the member's binary.
	ProgramPath string `json:"program_path,omitempty"`

	// Output holds the last output lines of a binary that failed on this member. See [api.StatusMember.Output].
	Output []string `json:"output,omitempty"`
	// OutputOf is the ID of the run in which Output was captured.
	OutputOf string `json:"output_of,omitempty"`

	// Members lists the IDs of all members, if the reporting member is the leader. A removed member may have no other
	// way to learn of its removal.
	Members []string `json:"members,omitempty"`

	// Data describes the member's application data, if the library keeps copies of it.
	Data *api.StatusData `json:"data,omitempty"`
	// DataObstacle is what keeps the previous binary from using the data, if anything is known to.
	DataObstacle *api.DataObstacle `json:"data_obstacle,omitempty"`

	// Room is the member's free disk space for a new archive, or nil if that is unknown.
	Room *Room `json:"room,omitempty"`

	// Floor is the lowest release counter that the member accepts, which prevents downgrades.
	Floor uint64 `json:"floor,omitempty"`
	// Failed lists the versions that were rolled back on the member's machine.
	Failed []string `json:"failed,omitempty"`
	// Ran lists the last versions from which the member's machine has begun an upgrade or rollback.
	Ran []string `json:"ran,omitempty"`
	// Bake is the state of the member's monitoring after an upgrade, if any.
	Bake *api.StatusBake `json:"bake,omitempty"`
	// Observation is as in [api.StatusMember].
	Observation *api.StatusBake `json:"observation,omitempty"`
	// Vouches reports that a hook of the application would detect data that the previous binary cannot use.
	Vouches bool `json:"vouches,omitempty"`
	// Feed is the member's view of the release feed, or nil if no feed is configured.
	Feed *Feed `json:"feed,omitempty"`

	// Setback describes the member's last automatic rollback, if any.
	Setback Setback `json:"setback,omitzero"`
	// Old lists the old processes that still run on the member's machine after a socket hand-over.
	Old []api.OldProcess `json:"old_processes,omitempty"`
	// Damaged is the reason why the member's replica may differ from the others. See [api.StatusMember.Damaged].
	Damaged string `json:"damaged,omitempty"`
	// Restore is the result of restoring raft snapshots. See [api.StatusMember.Restore].
	Restore string `json:"snapshot_restore,omitempty"`

	// BadTLSFiles is as in [api.StatusMember].
	BadTLSFiles bool `json:"bad_tls_files,omitempty"`

	// ReadyTimedOut is true if the Ready hook has not returned in time, as opposed to having returned an error.
	ReadyTimedOut bool `json:"ready_timed_out,omitempty"`

	// Stopping is true once the member is shutting down. It then counts as down, although it still responds.
	Stopping bool `json:"stopping,omitempty"`

	// CommittingSince is as in [api.StatusMember].
	CommittingSince *time.Time `json:"committing_since,omitempty"`

	// Packaged is as in [api.StatusMember].
	Packaged bool `json:"packaged,omitempty"`
	// Installed is the digest of the file at ProgramPath, if Packaged is set and the file is readable.
	Installed string `json:"installed,omitempty"`
	// Startable reports that the application has a Startable hook, and does not skip its check.
	Startable bool `json:"startable_hook,omitempty"`
	// Uptime is the age of the member's process. It is 0 in a fleet.
	Uptime time.Duration `json:"uptime_ns,omitempty"`
}

// A Setback describes the last automatic rollback on a member.
type Setback struct {
	// Version is the version that was rolled back.
	Version string `json:"version"`
	// At is the time of the rollback.
	At time.Time `json:"at"`
	// Excused reports that an outage may have caused the failure, so the release may not be at fault.
	Excused bool `json:"excused,omitempty"`
	// Pending reports that the previous binary is still being monitored for the same failure.
	Pending bool `json:"pending,omitempty"`
}

// A Feed is one member's view of the release feed, as it reports it to other members.
type Feed struct {
	// Serial is the serial number of the member's copy of the feed.
	Serial uint64 `json:"serial"`
	// CheckedAt is the time at which this member itself last polled the feed's source.
	CheckedAt time.Time `json:"checked_at,omitzero"`
	// Failures is the number of consecutive polls that have failed.
	Failures int `json:"failures,omitempty"`
	// Problem describes the failure of the last poll, if any.
	Problem *tracking.Waiting `json:"problem,omitempty"`
	// Obstacle describes why the member's last step of an automatic update failed, if it did.
	Obstacle *tracking.Waiting `json:"obstacle,omitempty"`
	// Received is the number of bytes that the member has received of its current download.
	Received int64 `json:"received,omitempty"`

	// CacheAge is how long an HTTP cache had held the feed at CheckedAt.
	CacheAge time.Duration `json:"cache_age_ns,omitempty"`

	// ObstacleVersion is the version of the release that Obstacle blocks.
	ObstacleVersion string `json:"obstacle_version,omitempty"`

	// Rollback is as in [api.StatusFeed]. Only the leader sets it.
	Rollback *tracking.Waiting `json:"rollback,omitempty"`
}

// A SignedFeed is a copy of the release feed that one member passes to another. The receiver verifies it again.
type SignedFeed struct {
	// File holds the contents of the signed feed file.
	File []byte `json:"file"`
	// Seen holds the time at which each release was first seen.
	Seen map[string]time.Time `json:"seen"`
}

// Room describes the free space on the disk that holds a member's archives.
type Room struct {
	// Free is the free space in bytes.
	Free int64 `json:"free"`
	// Most is the number of bytes that a new archive and its unpacked contents may use. The rest is reserved for the
	// server.
	Most int64 `json:"most"`
}
