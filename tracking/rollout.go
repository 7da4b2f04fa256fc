package tracking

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

// A Wave is the progress of a run that upgrades members in batches (waves), as set by its [Rollout].
type Wave struct {
	// Of is the ID of the run that this value belongs to. [DecodeRun] drops the value in any other run.
	Of string `json:"of"`

	// Number is the number of the current wave, from 1. It is 0 before the first member begins.
	Number int `json:"number,omitempty"`

	// Size is the number of members in the current wave.
	Size int `json:"size,omitempty"`

	// Ended counts the members of the current wave that have succeeded or failed.
	Ended int `json:"ended,omitempty"`

	// Failed lists the failures that [Rollout.MaxFailures] has tolerated, in all waves. These members are not tried
	// again.
	Failed []Failure `json:"failed,omitempty"`

	// Lost is the member of a fleet that stopped its heartbeats after its restart in this rollback.
	Lost string `json:"lost,omitempty"`

	// Next lists the members of a large fleet that will upgrade soon. They poll the database more often.
	Next []string `json:"next,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// Fetch lists the members that may download a release that was staged with [Rollout.FetchByWave]. It applies only
// while Of matches the run.
type Fetch struct {
	// Of is the ID of the run that the list belongs to.
	Of string `json:"of"`

	// Takeover repeats [Run.Takeover] for library version 0.7.0.
	Takeover uint64 `json:"takeover"`

	// Members holds the IDs of the members that may download now.
	Members []string `json:"members,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// A Failure records that one member failed to upgrade, and that the run continued without it.
type Failure struct {
	// Member is the ID of the failed member.
	Member string `json:"member"`

	// Reason is a CamelCase code for the cause.
	Reason string `json:"reason"`

	// Text explains the failure to the operator.
	Text string `json:"text,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

type plainWave Wave

// MarshalJSON encodes w as JSON, including the unknown fields preserved in w.Extra.
func (w Wave) MarshalJSON() ([]byte, error) { return encode(plainWave(w)) }

// UnmarshalJSON decodes data into w, and preserves unknown fields in w.Extra.
func (w *Wave) UnmarshalJSON(data []byte) (err error) {
	*w = Wave{}
	w.Extra, err = decodeNested(data, (*plainWave)(w))
	return err
}
