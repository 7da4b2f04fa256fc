package runstate

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/oneline"
	"github.com/leaderlast/leaderlast/tracking"
)

// ProfileName is the name under which Digital Rebar Provision clients request the upgrade status, a [Profile].
const ProfileName = "rackn-system-upgrade-tracking"

// A Profile is the status of an upgrade in the format of Digital Rebar Provision's profile object (models/profile.go,
// v4.7.0), for clients such as drpcli. The status is in Params; most other fields exist only because the format has
// them. No slice or map is nil, because strict clients reject null.
type Profile struct {
	// Available is always true.
	Available bool

	// Bundle is unused, and always empty.
	Bundle string

	// Description is a fixed one-line description of the profile.
	Description string

	// Documentation is a fixed text that explains the main Params.
	Documentation string

	// Endpoint is unused, and always empty.
	Endpoint string

	// Errors is unused, and always empty.
	Errors []string

	// Meta holds the display title of the profile.
	Meta map[string]string

	// Name is always [ProfileName].
	Name string

	// Params holds the status of the upgrade, under keys such as [ParamStatus].
	Params map[string]any

	// Partial is always false.
	Partial bool

	// Profiles is unused, and always empty.
	Profiles []string

	// ReadOnly is always true: clients cannot edit the profile.
	ReadOnly bool

	// Validated is always true.
	Validated bool
}

// Keys of [Profile.Params]. Existing Digital Rebar clients know the first five, and this library adds the others. The
// keys never change.
const (
	ParamStatus       = "status"        // staging, staged, working, finished or failed
	ParamFinalState   = "final-state"   // one-line result, once finished or failed
	ParamTranscript   = "transcript"    // the newest lines of the event log
	ParamWorkingNode  = "working-node"  // API URL of the member that is upgrading, or upgraded last
	ParamWorkingState = "working-state" // one-line state of the member in working-node

	ParamRun             = "run"              // id of the run
	ParamVersion         = "version"          // version being installed
	ParamFromVersion     = "from-version"     // version before the run
	ParamArchive         = "archive"          // digest of the archive
	ParamSignedBy        = "signed-by"        // list of key ids, empty if unsigned
	ParamUnsigned        = "unsigned"         // true if the operator allowed an unsigned archive
	ParamTranscriptTotal = "transcript-total" // lines written so far, the dropped ones included
	ParamPhase           = "phase"            // refines the status
	ParamWaiting         = "waiting"          // one line on why the run is waiting
	ParamReason          = "reason"           // why the run failed, as one word
	ParamFailedMember    = "failed-member"    // id of the member that failed
	ParamStartedAt       = "started-at"       // start of the run, in RFC 3339
	ParamEndedAt         = "ended-at"         // end of the run, in RFC 3339
)

const profileText = `Written by the server while it upgrades itself; it cannot be edited.

* status: staging, staged, working, finished or failed
* final-state: one line, present once the upgrade has finished or failed
* transcript: what happened, one line each, the newest last
* working-node: API URL of the member being upgraded, or upgraded last
* working-state: one line about that member

An upgrade is started by POST /system/upgrade/run and removed by DELETE /system/upgrade/stage.`

// Profile returns the status of r in Digital Rebar Provision's format. It returns false if no upgrade is staged, which
// the API reports as 404.
//
// Empty Params are omitted, such as final-state before the end, and working-node and working-state before the first
// member begins. Every text is one line. Equal runs yield equal Profiles, so a hash of the JSON can serve as an ETag.
func (r Run) Profile() (Profile, bool) {
	if r.Status == tracking.None {
		return Profile{}, false
	}
	return Profile{
		Available:     true,
		Description:   "Progress of the upgrade of this system",
		Documentation: profileText,
		Errors:        []string{},
		Meta:          map[string]string{"title": "System upgrade"},
		Name:          ProfileName,
		Params:        r.profileParams(),
		Profiles:      []string{},
		ReadOnly:      true,
		Validated:     true,
	}, true
}

// profileParams returns the [Profile.Params] that describe r.
func (r Run) profileParams() map[string]any {
	// These parameters are always present, and their lists are never nil.
	transcript := make([]string, len(r.Log))
	for i, line := range r.Log {
		transcript[i] = line.String()
	}
	signedBy := make([]string, len(r.Archive.SignedBy))
	copy(signedBy, r.Archive.SignedBy)
	params := map[string]any{
		ParamStatus:          string(r.Status),
		ParamTranscript:      transcript,
		ParamTranscriptTotal: r.Lines,
		ParamSignedBy:        signedBy,
		ParamUnsigned:        r.Archive.Unsigned,
	}

	// The others are omitted if they are empty.
	setText := func(name, value string) {
		if value != "" {
			params[name] = oneline.Escape(value)
		}
	}
	if r.Status == tracking.Finished || r.Status == tracking.Failed {
		setText(ParamFinalState, r.finalState())
	}
	node, state := r.working()
	setText(ParamWorkingNode, node)
	setText(ParamWorkingState, state)
	setText(ParamRun, r.ID)
	setText(ParamVersion, r.Archive.Version)
	setText(ParamFromVersion, r.From)
	setText(ParamArchive, r.Archive.Digest)
	setText(ParamPhase, r.Phase)
	setText(ParamReason, r.Reason)
	setText(ParamFailedMember, r.FailedMember)
	if waiting := r.WaitsFor(); waiting != nil {
		setText(ParamWaiting, waiting.Message)
	}
	setText(ParamStartedAt, stamp(r.Started))
	setText(ParamEndedAt, stamp(r.Ended))
	return params
}

// finalState returns the text that describes how the run ended, for the status in Digital Rebar Provision's format. If
// r.FinalState is empty, it builds a summary, because clients of that format expect one after every run.
func (r Run) finalState() string {
	if r.FinalState != "" {
		return r.FinalState
	}
	var b strings.Builder
	b.WriteString(string(r.Status))
	for _, part := range []string{r.FailedMember, r.Reason} {
		if part != "" {
			fmt.Fprintf(&b, ": %s", part)
		}
	}
	return b.String()
}

// working returns the address and state of the member that is upgrading, or else of the one upgraded last. Both are ""
// before the first member begins. If the address is unknown, node is the member's ID.
func (r Run) working() (node, state string) {
	if len(r.Turns) == 0 {
		return cmp.Or(r.LastAddr, r.LastMember), r.LastState
	}

	// r.Turns has an entry for each member that is upgrading. Report the one that began first.
	oldest := r.Turns[0]
	for _, turn := range r.Turns[1:] {
		if turn.Began.Before(oldest.Began) {
			oldest = turn
		}
	}

	node = cmp.Or(oldest.Addr, oldest.Member)
	state = oldest.Member + " " + string(oldest.State)
	if oldest.Text != "" {
		state += ": " + oldest.Text
	}

	// Mention the other members of the wave.
	if others := len(r.Turns) - 1; others > 0 && r.Wave.Of != "" {
		state += fmt.Sprintf(" (wave %d, with %d more in flight)", r.Wave.Number, others)
	}
	return node, state
}

// stamp formats t in UTC as RFC 3339. It returns "" for the zero time.
func stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
