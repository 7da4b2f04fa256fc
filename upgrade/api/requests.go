package api

import (
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// StageOptions go with an upload.
type StageOptions struct {
	By     string         // who asks, for the record
	Size   int64          // bytes announced, -1 if unknown
	Digest archive.Digest // announced; "" if not
	Skip   []string       // ids of checks to go on without, now and in the run of this archive
	Forget []string       // members that are gone for good: nobody waits for them, in the run neither

	// Replace is the run of an archive that is staged, and whose place this one takes. If that
	// run has begun meanwhile, or is another one, nothing is replaced. Digest is required then.
	Replace string

	// FetchByWave counts the release as staged once the fleet's store has it: see tracking.Rollout. It is ignored
	// unless all members support it.
	FetchByWave bool

	Note tracking.Note // of By
}

// Staged describes what lies staged now.
type Staged struct {
	Run     string
	Release archive.Release
	Already bool // it was staged before; nothing was read into the store

	FetchByWave bool `json:",omitempty"` // the members fetch it during the run

	// Stored means that a fleet has only stored the archive, for members that catch up or roll back. Run is then "".
	Stored bool `json:",omitempty"`
}

// StartOptions go with a start.
type StartOptions struct {
	By   string
	Plan string   // id of the plan to insist on; any if ""
	Skip []string // ids of checks to go on without

	// AllowOutage starts the run even where a member cannot be spared, as in a
	// cluster of two voters: nobody can write while one of them restarts.
	AllowOutage bool

	Forget     []string // members that are gone for good: nobody waits for them
	PauseAfter int      // pause once so many members have been upgraded; 0 is never

	// BakeTime takes the place of the server's Config.BakeTime, unless it is zero. Negative is none.
	BakeTime time.Duration

	// Rollout has the waves and their limits. What it leaves out is taken from the server's Config.Rollout.
	Rollout tracking.Rollout

	// Note is that of By. If it has no Reason, the run keeps the one that the same caller gave with the upload.
	Note tracking.Note
}

// RetryOptions go with a retry. It keeps the waves and limits of the run that has failed.
type RetryOptions struct {
	By   string
	Skip []string // ids of checks to go on without

	// Forget names members that are gone for good: nobody waits for them.
	Forget      []string
	AllowOutage bool

	Note tracking.Note // of By
}

// PauseOptions go with a pause and with a resume.
type PauseOptions struct {
	By string
}

// UnstageOptions go with an unstage.
type UnstageOptions struct {
	By string

	// SchemaUnchanged names a version that has called NoWayBack in a fleet, and declares that its migration has
	// changed nothing. Older members then serve again. An upgrade to that version is cancelled; any other run stays.
	SchemaUnchanged string

	// Restart is the ID of a rolling restart. If it is set, only that restart is cancelled, and nothing is removed.
	Restart string

	Note tracking.Note // of By
}

// RollbackOptions go with a rollback.
type RollbackOptions struct {
	By   string
	Skip []string // ids of checks to go on without

	// Forget names members that are gone for good: nobody waits for them. It also takes members
	// that answer and cannot go back. Those stay as they are, and count for the quorum.
	Forget      []string
	AllowOutage bool

	// To is the version that the caller expects to go back to; any if "". If the rollback would go
	// to another one, it is refused, unless To is in StatusRollback.ByName. A server with an earlier version ignores it.
	To string

	// Now cancels an upgrade that works first. What that was allowed, an outage and
	// members that are given up, is allowed the rollback too.
	Now bool

	// RestoreData replaces the data of each member by the copy that belongs to the kept
	// program. What was written since is put aside, and stays until a commit.
	RestoreData bool

	// Rollout is as in StartOptions. With Now, what it leaves out is taken from the upgrade that is cancelled.
	Rollout tracking.Rollout

	Note tracking.Note // of By
}

// CommitOptions go with a commit.
type CommitOptions struct {
	By string
}

// RestartOptions are the options of a rolling restart.
type RestartOptions struct {
	By      string
	Members []string // to restart, at most 200; all if empty
	Skip    []string // IDs of checks to skip, such as busy or next-start

	// AllowOutage restarts members even if the cluster has no quorum without them, as with two voters.
	AllowOutage bool

	Note tracking.Note // of By
}
