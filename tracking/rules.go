package tracking

import "time"

// Rules are the limits and options of an upgrade or rollback. They are stored in the record, so that they still apply
// if a member with another version becomes the leader.
type Rules struct {
	// MaxUnavailable is always 1. Batches are configured in Rollout.
	MaxUnavailable int `json:"max_unavailable"`

	// MemberTimeout is the time limit for upgrading one member.
	MemberTimeout time.Duration `json:"member_timeout"`

	// RestartLease is how long a member's permission to restart remains valid.
	RestartLease time.Duration `json:"restart_lease"`

	// MinHealthy is how long a new binary must stay healthy before it is accepted.
	MinHealthy time.Duration `json:"min_healthy"`

	// AllowOutage lets a member restart even if the others do not form a quorum. The cluster then accepts no writes
	// until the member returns.
	AllowOutage bool `json:"allow_outage,omitempty"`

	// PauseAfter pauses the run once this many members have been upgraded. It is then reset to 0.
	PauseAfter int `json:"pause_after,omitempty"`

	// RestoreData makes each member of a rollback restore the data backup that belongs to the previous binary. The
	// current data are moved aside.
	RestoreData bool `json:"restore_data,omitempty"`

	// BakeTime is the period after an upgrade in which failures of the new version still trigger a rollback.
	BakeTime time.Duration `json:"bake_time,omitempty"`

	// Rollout sets how many members upgrade at a time, and how many may fail.
	Rollout Rollout `json:"rollout,omitzero"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// A Rollout sets how many members upgrade at a time, and how many may fail. The zero value upgrades one member at a
// time, and stops at the first failure. Members that form a quorum, such as raft voters, always upgrade one at a time.
type Rollout struct {
	// Waves lists the sizes of the batches of members that upgrade together, as numbers or as percentages of all
	// members, rounded up: "1,5%,25%". The first batch is the canary, and the last size repeats.
	Waves string `json:"waves,omitempty"`

	// ByZone upgrades one availability zone after another, and never members of two zones at once.
	ByZone bool `json:"by_zone,omitempty"`

	// MaxDown is how many members may be out of service at a time, for whatever reason: a number, or a share
	// of all members such as "10%", rounded down and at least one.
	MaxDown string `json:"max_down,omitempty"`

	// MaxFailures is the number of failed members that a run tolerates. A failed canary always aborts the run. In a
	// request, zero selects the server's default, and a negative number tolerates no failure.
	MaxFailures int `json:"max_failures,omitempty"`

	// FetchByWave makes the members of a fleet download and check the release batch by batch, while earlier batches
	// upgrade. It takes effect when the release is staged. Do not use it for a release that forbids rollbacks by
	// calling NoWayBack.
	FetchByWave bool `json:"fetch_by_wave,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}
