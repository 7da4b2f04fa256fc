package runstate

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/extrajson"
	"github.com/leaderlast/leaderlast/tracking"
)

// Keys under which a [tracking.Store] holds the [Plan], the [Run] and each member's [Report].
const (
	KeyPlan   = "plan"
	KeyRun    = "run"
	KeyMember = "member/" // prefix of the keys that MemberKey returns
)

// Format is the version of the JSON layout in which this package writes values. It also reads all older layouts, and
// neither uses nor overwrites values in a newer one.
const Format = 1

// A Run is the shared state of one upgrade or rollback of the whole cluster. It is stored under [KeyRun].
//
// It holds everything that determines what may happen next, so every step of every member is a compare-and-swap of this
// value. Its size does not depend on the number of members.
type Run struct {
	// Format is the version of the stored layout. See [Format].
	Format int `json:"format"`

	// Rev increases with every write of this value, and is not reset when a run is removed.
	Rev uint64 `json:"rev"`

	// Takeover increases whenever another process begins to coordinate the run.
	Takeover uint64 `json:"takeover"`

	// Leader is the ID of the member that coordinates the run, or "" if none has yet.
	Leader string `json:"leader"`

	// Boot is the boot ID of the coordinating process. See [Report.Boot].
	Boot string `json:"boot"`

	// ID uniquely identifies the run.
	ID string `json:"id"`

	// Kind is [tracking.KindUpgrade] or [tracking.KindRollback].
	Kind string `json:"kind,omitempty"`

	// Status is the overall state of the run.
	Status tracking.Status `json:"status"`

	// Wish is the desired state of the run: continue, pause or cancel.
	Wish tracking.Wish `json:"wish,omitempty"`

	// Phase optionally refines Status. For example, "untouched" marks a finished rollback that had nothing to undo.
	Phase string `json:"phase,omitempty"`

	// Archive describes the release that the run installs.
	Archive Archive `json:"archive"`

	// By identifies the caller that staged or started the run.
	By string `json:"by,omitempty"`

	// From is the version that ran before the run.
	From string `json:"from,omitempty"`

	// CancelledBy identifies the caller that cancelled the run, if any.
	CancelledBy string `json:"cancelled_by,omitempty"`

	// PausedBy identifies the caller that paused the run. It is valid while Wish is [tracking.Pause].
	PausedBy string `json:"paused_by,omitempty"`

	// PausedAt is when the run was paused.
	PausedAt time.Time `json:"paused_at,omitzero"`

	// RetryOf is the ID of the failed run that this run retries, if any.
	RetryOf string `json:"retry_of,omitempty"`

	// Origin is the ID of the first run in a series of retries. It is "" in that first run. See [Run.Chain].
	Origin string `json:"origin,omitempty"`

	// RollbackOf is the ID of the upgrade that this rollback undoes, or "" if unknown. If that upgrade was retried, it
	// is the ID of the first attempt.
	//
	// In a rollback, From is the version being undone. Archive has only the Product and the Version to restore, as
	// known to the member that started the rollback.
	RollbackOf string `json:"rollback_of,omitempty"`

	// Plan is the ID of the plan that was chosen at the start. The leader builds the stored [Plan] from this ID, Rules,
	// Forgotten and the membership at that time.
	Plan string `json:"plan,omitempty"`

	// Rules holds the limits and options that were chosen at the start.
	Rules tracking.Rules `json:"rules,omitzero"`

	// Forgotten lists the members that an operator has excluded from the run with --forget.
	Forgotten []string `json:"forgotten,omitempty"`

	// Staged is when the status became [tracking.Staged], after the archive was distributed.
	Staged time.Time `json:"staged_at,omitzero"`

	// Started is when the run was started.
	Started time.Time `json:"started_at,omitzero"`

	// Ended is when the run finished or failed.
	Ended time.Time `json:"ended_at,omitzero"`

	// Joined lists the members that joined the cluster after the plan was fixed.
	Joined []string `json:"joined,omitempty"`

	// Left lists the members that left the cluster after the plan was fixed.
	Left []string `json:"left,omitempty"`

	// Stalled lists the fleet members that made no progress when it was their turn to upgrade. They get no second turn.
	Stalled []string `json:"stalled,omitempty"`

	// Turns holds the progress of the members that are currently upgrading.
	Turns []tracking.Turn `json:"turns,omitempty"`

	// Waiting explains why the run is not progressing, or is nil. See also [Run.WaitsFor].
	Waiting *tracking.Waiting `json:"waiting,omitempty"`

	// Wave is the progress of a run that upgrades members in batches.
	Wave Wave `json:"wave,omitzero"`

	// Fetch lists the members that may download the release now, if [tracking.Rollout.FetchByWave] is in effect.
	Fetch Fetch `json:"fetch,omitzero"`

	// FinalState summarizes the result for the operator, once the run has ended.
	FinalState string `json:"final_state,omitempty"`

	// Reason is a CamelCase code for the cause of a failure.
	Reason string `json:"reason,omitempty"`

	// FailedMember is the ID of the member on which the run failed, if any.
	FailedMember string `json:"failed_member,omitempty"`

	// LastMember is the ID of the member that was upgrading most recently.
	LastMember string `json:"last_member,omitempty"`

	// LastAddr is the API URL of LastMember.
	LastAddr string `json:"last_addr,omitempty"`

	// LastState describes the state of LastMember in one line.
	LastState string `json:"last_state,omitempty"`

	// Overrides lists the IDs of the pre-upgrade checks that were skipped.
	Overrides []string `json:"overrides,omitempty"`

	// Removed is when the run was removed. It remains as a tombstone with the status [tracking.None].
	Removed time.Time `json:"removed_at,omitzero"`

	// Committed is when the upgrade was finalized with "upgrade commit". Members then delete their previous binaries,
	// so a rollback is no longer possible.
	Committed time.Time `json:"committed_at,omitzero"`

	// CommittedBy identifies the caller that finalized the upgrade.
	CommittedBy string `json:"committed_by,omitempty"`

	// Ran lists the last versions that have run on all members: at most two, oldest first. It is carried from each run
	// to the next. A rollback restores the last entry that differs from the version that all members run now.
	Ran []string `json:"ran,omitempty"`

	// Rejected lists the last versions that were rolled back before this run, and not installed successfully since. A
	// rollback restores one of them only if an operator names it.
	Rejected []string `json:"rejected,omitempty"`

	// Unhealthy is the last version that an upgrade replaced under its alarm, and LastGood the version before the first
	// of such releases in a row. Members keep the binary of LastGood until a commit or a healthy release.
	Unhealthy string `json:"unhealthy,omitempty"`
	LastGood  string `json:"last_good,omitempty"`

	// Troubled equals ID in a rollback from a release that had failed, or was under an alarm. Damaged does if that alarm
	// was about replicas.
	Troubled string `json:"troubled,omitempty"`
	Damaged  string `json:"damaged,omitempty"`

	// RolePaths joins the members' [Checked.RolePaths]. Such a health path may report a role, and is judged on no member.
	RolePaths string `json:"role_paths,omitempty"`

	// Back is a queued rollback, which starts automatically once the cancellation of this run is complete.
	Back Back `json:"back,omitzero"`

	// Objections lists the causes for which the update policy has paused a run, each as "<run ID> <cause>". An operator
	// overrules them by resuming the run.
	Objections []string `json:"objections,omitempty"`

	// Told is the ID of the run whose result has been reported to the application. It is an ID rather than a flag,
	// because a binary that does not know this field may carry it into another run.
	Told string `json:"told,omitempty"`

	// Notes holds the comments of the callers that started and cancelled the run. See [Run.SetNote].
	Notes []RunNote `json:"notes,omitempty"`

	// Data describes what a rollback did with the application's data, on the member that needs the most attention. See
	// [Run.NoteData]. Log has the outcome for each member.
	Data tracking.DataOutcome `json:"data,omitzero"`

	// Fleet is the state that a fleet of identical replicas carries from run to run. It is zero in other clusters.
	Fleet FleetState `json:"fleet,omitzero"`

	// Analysis is the state of canary analysis. It may be left over from another run, so read it with [Run.Analyzed].
	Analysis RunAnalysis `json:"analysis,omitzero"`

	// Alarms holds the alarms of releases that earlier runs installed, oldest first. They pause no run. In each, Held
	// means that an operator has overruled it.
	Alarms []RunAnalysis `json:"earlier_alarms,omitempty"`

	// NoRollback explains why no member may roll back automatically, or is "". It applies only to the upgrade whose
	// [Run.Chain] is NoRollbackOf.
	NoRollback   string `json:"no_rollback,omitempty"`
	NoRollbackOf string `json:"no_rollback_of,omitempty"`

	// Cut lists the requests, connections and jobs that restarts aborted. It may be left over from another run, so read
	// it with [Run.CutWork].
	Cut *tracking.CutWork `json:"cut,omitempty"`

	// Restart is the last rolling restart since this run began, or nil.
	Restart *tracking.Restart `json:"rolling_restart,omitempty"`

	// Leaving describes the process that the turn of Restart replaces.
	Leaving Leaving `json:"leaving,omitzero"`

	// Superseded equals ID once a [tracking.Restart] with Installed has begun. The members need no longer run this
	// run's version.
	Superseded string `json:"superseded,omitempty"`

	// Lines counts all events of this run, including those that Log has dropped.
	Lines int `json:"lines"`

	// Log is the transcript: the newest 48 events of the run, oldest first. See [Run.Add].
	Log []tracking.Line `json:"log,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// Back is a queued rollback. It was requested during an upgrade, and starts with the options stored here once that
// upgrade has been cancelled.
type Back struct {
	// Of is the ID of the upgrade that is being cancelled. [DecodeRun] drops the rollback in any other run.
	Of string `json:"of"`

	// Run is the ID that the rollback will have.
	Run string `json:"run"`

	// To is the version that all members will roll back to.
	To string `json:"to"`

	// By identifies the caller that requested the rollback.
	By string `json:"by,omitempty"`

	// Plan is the ID of the rollback's [Plan].
	Plan string `json:"plan,omitempty"`

	// Rules holds the limits and options of the rollback.
	Rules tracking.Rules `json:"rules,omitzero"`

	// Forgotten lists the members that the operator has excluded from the rollback.
	Forgotten []string `json:"forgotten,omitempty"`

	// Overrides lists the IDs of the checks that the rollback skips.
	Overrides []string `json:"overrides,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// GoesBack reports whether a rollback is queued to start automatically once r has been cancelled.
func (r Run) GoesBack() bool { return r.Back.Of != "" }

// Archive describes the release archive that a run installs.
type Archive struct {
	// Digest is the digest of the archive file.
	Digest string `json:"digest"`

	// Sums is the digest of the sha256sums file in the archive.
	Sums string `json:"sums"`

	// Size is the size of the archive file in bytes.
	Size int64 `json:"size"`

	// Product is the name of the product that the release belongs to.
	Product string `json:"product"`

	// Version is the version of the release.
	Version string `json:"version"`

	// Counter is a number that increases with each release, to prevent downgrades.
	Counter uint64 `json:"counter"`

	// SignedBy lists the IDs of the keys that signed the archive.
	SignedBy []string `json:"signed_by,omitempty"`

	// Unsigned is set if the archive has no signature, and the operator allowed that.
	Unsigned bool `json:"unsigned,omitempty"`

	// Expires is when the release expires. It is for display only: each member checks the date in the archive itself.
	Expires time.Time `json:"expires,omitzero"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// Chain returns an ID that a run shares with all its retries: the ID of the first attempt.
func (r Run) Chain() string {
	if r.Origin != "" {
		return r.Origin
	}
	return r.ID
}

// A Plan lists the members and rules of an upgrade or rollback. It is fixed before the first member begins, and is
// stored under [KeyPlan].
type Plan struct {
	// Format is the version of the stored layout. See [Format].
	Format int `json:"format"`

	// Run is the ID of the run that the plan belongs to.
	Run string `json:"run"`

	// ID identifies the plan by a hash of the archive, the members and the policy.
	ID string `json:"id"`

	// Members lists the IDs of the participating members. It is empty in a large fleet.
	Members []string `json:"members"`

	// Rules holds the limits and options of the run.
	Rules tracking.Rules `json:"rules"`

	// Forgotten lists the members that an operator has declared permanently lost. The run neither waits for them nor
	// upgrades them.
	Forgotten []string `json:"forgotten,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// These objects keep their unknown fields also when package json is called on them directly.
type (
	plainArchive  Archive
	plainBack     Back
	plainLastWord LastWord
)

// MarshalJSON encodes a as JSON, including the unknown fields preserved in a.Extra.
func (a Archive) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainArchive(a)) }

// UnmarshalJSON decodes data into a, and preserves unknown fields in a.Extra.
func (a *Archive) UnmarshalJSON(data []byte) error {
	*a = Archive{}
	return extrajson.Decode(data, (*plainArchive)(a))
}

// MarshalJSON encodes b as JSON, including the unknown fields preserved in b.Extra.
func (b Back) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainBack(b)) }

// UnmarshalJSON decodes data into b, and preserves unknown fields in b.Extra.
func (b *Back) UnmarshalJSON(data []byte) error {
	*b = Back{}
	return extrajson.Decode(data, (*plainBack)(b))
}

// MarshalJSON encodes l as JSON, including the unknown fields preserved in l.Extra.
func (l LastWord) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainLastWord(l)) }

// UnmarshalJSON decodes data into l, and preserves unknown fields in l.Extra.
func (l *LastWord) UnmarshalJSON(data []byte) error {
	*l = LastWord{}
	return extrajson.Decode(data, (*plainLastWord)(l))
}
