package tracking

// Values of [DataOutcome.Outcome]: what happened to a member's application data when it rolled back.
const (
	DataKept      = "kept"      // the backed-up files are unchanged, or the previous binary checked it can read them
	DataUnchecked = "unchecked" // the newer binary may have changed the data, and no check has passed
	DataReplaced  = "replaced"  // the backup was restored, and the newer data were moved aside
)

// A DataOutcome describes what happened to one member's application data when it rolled back.
type DataOutcome struct {
	// Run is the ID of the run that this value belongs to.
	Run string `json:"run"`

	// Member is the ID of the member that rolled back.
	Member string `json:"member"`

	// Outcome is [DataKept], [DataUnchecked] or [DataReplaced].
	Outcome string `json:"outcome"`

	// Text describes the outcome for the operator.
	Text string `json:"text"`

	// Rest is the path of the files that are left over: the unused backup, or the data that were moved aside.
	Rest string `json:"rest,omitempty"`

	// SetAside reports that a restored copy has replaced later writes, on this or any other member. Library version
	// 0.7.0 shows that only by the Outcome [DataReplaced].
	SetAside bool `json:"set_aside,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}
