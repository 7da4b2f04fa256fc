package tracking

// A Rollout says how many members a run upgrades at a time, and what it tolerates. The zero value is one at
// a time, and the first failure ends the run. Members that hold a quorum always go one at a time.
type Rollout struct {
	// Waves are the sizes of the waves, as numbers or as shares of all members, rounded up: "1,5%,25%".
	// The first wave is the canary, and the last size repeats.
	Waves string `json:"waves,omitempty"`

	// ByZone upgrades one zone after the other, and never touches two at once.
	ByZone bool `json:"by_zone,omitempty"`

	// MaxDown is how many members may be out of service at a time, for whatever reason: a number, or a share
	// of all members such as "10%", rounded down and at least one.
	MaxDown string `json:"max_down,omitempty"`

	// MaxFailures is how many members may fail before the run does. A canary may not. In a request, zero
	// stands for the default of the server, and a negative number for none.
	MaxFailures int `json:"max_failures,omitempty"`

	// FetchByWave has the members of a fleet fetch and check the release in the order of their waves, while earlier
	// waves run. It takes effect when the release is staged. Do not use it for a release that calls NoWayBack.
	FetchByWave bool `json:"fetch_by_wave,omitempty"`

	Extra Extra `json:"-"`
}

// A Wave is how far a run with a Rollout has come. It counts only for the run Of: a program that does not
// know this field keeps it, perhaps in another run.
type Wave struct {
	Of     string `json:"of"`
	Number int    `json:"number,omitempty"` // from 1; 0 before the first grant
	Size   int    `json:"size,omitempty"`
	Ended  int    `json:"ended,omitempty"` // turns of this wave that were accepted, or have failed

	// Failed are the members that have failed within Rollout.MaxFailures, in all waves. They get no other turn.
	Failed []Failure `json:"failed,omitempty"`

	// Lost is the member of a fleet that stopped its heartbeats after its restart in this rollback.
	Lost string `json:"lost,omitempty"`

	// Next are the members of a large fleet whose turns come soon. They look for their grant more often.
	Next []string `json:"next,omitempty"`

	Extra Extra `json:"-"`
}

// Fetch says which members may fetch a release that was staged with Rollout.FetchByWave. It counts only for the
// run Of, and members obey it only while Takeover is that of the run: a binary that does not know this field keeps it.
type Fetch struct {
	Of       string   `json:"of"`
	Takeover uint64   `json:"takeover"`
	Members  []string `json:"members,omitempty"`

	Extra Extra `json:"-"`
}

// A Failure is that of one member, after which the run has gone on.
type Failure struct {
	Member string `json:"member"`
	Reason string `json:"reason"`
	Text   string `json:"text,omitempty"`

	Extra Extra `json:"-"`
}

type plainWave Wave

// MarshalJSON implements json.Marshaler; it adds w.Extra.
func (w Wave) MarshalJSON() ([]byte, error) { return encode(plainWave(w)) }

// UnmarshalJSON implements json.Unmarshaler; it fills w.Extra.
func (w *Wave) UnmarshalJSON(data []byte) (err error) {
	*w = Wave{}
	w.Extra, err = decodeNested(data, (*plainWave)(w))
	return err
}
