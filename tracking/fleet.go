package tracking

import "time"

// A FleetState is what members that come and go have to know beyond one run. It is passed on from
// run to run, and is zero in any other cluster.
type FleetState struct {
	// Target is the release that all members should run, as the finished run SetBy has left it.
	// After a rollback it may have no digest: then its archive is not kept.
	Target Archive  `json:"target,omitzero"`
	SetBy  string   `json:"set_by,omitempty"`
	Skip   []string `json:"skip,omitempty"` // IDs of the checks that this run went without

	// Terms are what else that run has set for members that catch up.
	Terms Terms `json:"terms,omitzero"`

	Before Archive  `json:"before,omitzero"`  // the target before, while a rollback can go there
	Undone string   `json:"undone,omitempty"` // the version that a rollback has taken away
	Past   []string `json:"past,omitempty"`   // versions that upgrades have replaced, the latest last

	// Unfinished are the versions that upgrades have begun to install since the last finished run.
	Unfinished []string `json:"unfinished,omitempty"`

	// Oldest is the oldest version that can use the shared data; "" if any can.
	Oldest string `json:"oldest,omitempty"`

	// Limits are the values that Oldest has had since the last commit, the latest last. They count only while the
	// last one is Oldest, since released binaries do not update them.
	Limits    []string     `json:"limits,omitempty"`
	Retracted []Retraction `json:"retracted,omitempty"`

	// CatchingUp are the members that may restart into Target now, without a run.
	CatchingUp []string `json:"catching_up,omitempty"`

	// Trail has a random mark of each of the last swaps of the run, the latest last. A member that
	// misses a mark which it has seen knows that commits were lost, and says so in Halted. Nobody
	// restarts then, until an operator resumes.
	Trail    []string  `json:"trail,omitempty"`
	Halted   string    `json:"halted,omitempty"`
	HaltedAt time.Time `json:"halted_at,omitzero"`

	// Requested counts the requests of operators. A member notes the revision in its journal when this changes.
	Requested uint64 `json:"requested,omitempty"`

	// Outcomes has an entry for each of the last releases, the latest last. Every member keeps a copy in its journal,
	// and restores entries that the record has lost.
	Outcomes []Outcome `json:"outcomes,omitempty"`

	Extra Extra `json:"-"`
}

// An Outcome is the last thing that a fleet has done with a release: it has installed the release, or rolled it back.
// Of two outcomes of one version, the one with the later At counts.
type Outcome struct {
	Version   string    `json:"version"`
	At        time.Time `json:"at"`
	BackTo    string    `json:"back_to,omitempty"`   // the target of the rollback; "" after an installation
	Automatic bool      `json:"automatic,omitempty"` // no operator has requested that rollback

	Extra Extra `json:"-"`
}

type plainFleetState FleetState

// MarshalJSON implements json.Marshaler; it adds f.Extra.
func (f FleetState) MarshalJSON() ([]byte, error) { return encode(plainFleetState(f)) }

// UnmarshalJSON implements json.Unmarshaler; it fills f.Extra.
func (f *FleetState) UnmarshalJSON(data []byte) (err error) {
	*f = FleetState{}
	f.Extra, err = decodeNested(data, (*plainFleetState)(f))
	return err
}

// Terms are the rules of a finished run that also hold for members that install its release later. They count
// only while Of is FleetState.SetBy, since released binaries do not update them.
type Terms struct {
	Of       string    `json:"of"`    // the run
	Chain    string    `json:"chain"` // see Run.Chain
	Rules    Rules     `json:"rules"`
	BakeEnds time.Time `json:"bake_ends,omitzero"` // zero after a commit

	Extra Extra `json:"-"`
}

// A Retraction is an operator's declaration that a release has called NoWayBack, and has left the schema unchanged.
// It stays on record until that release is installed again.
type Retraction struct {
	Version string    `json:"version"`
	By      string    `json:"by,omitempty"`
	At      time.Time `json:"at"`

	Extra Extra `json:"-"`
}

// A Presence is what a member of a fleet keeps up to date in its Report, since nobody can ask it.
type Presence struct {
	Unready bool   `json:"unready,omitempty"` // by the word of the application
	Hung    bool   `json:"hung,omitempty"`    // its engine hangs; Unready is then set too
	Behind  string `json:"behind,omitempty"`  // why it has not caught up
	Peer    string `json:"peer,omitempty"`    // its report for other members, as JSON

	// Confirm is the ConfirmTimeout of the binary that it installs, while it is catching up.
	Confirm time.Duration `json:"confirm,omitempty"`

	Duplicate bool `json:"duplicate,omitempty"` // another running server has the same ID

	// Output has the last lines of the program that has failed on it in the run OutputOf. They may hold secrets.
	Output   string `json:"output,omitempty"`
	OutputOf string `json:"output_of,omitempty"`

	Extra Extra `json:"-"`
}
