package api

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// StatusSchema is the version of the Status document. Keys are added, never
// renamed or removed, within one.
const StatusSchema = "leaderlast.status/1"

// Status is what the API answers to "how far is it": the record, the members
// and what may be done next, as one document.
type Status struct {
	Schema     string        `json:"schema"`
	ObservedAt time.Time     `json:"observed_at"`
	ObservedBy string        `json:"observed_by"`
	Stale      bool          `json:"stale"`    // from this member's own copy; the cluster did not answer
	Revision   uint64        `json:"revision"` // of the record
	Product    string        `json:"product"`
	Status     string        `json:"status"` // none, staging, staged, working, finished, failed
	Phase      *string       `json:"phase"`  // replicating, paused, handing-off, cancelling, untouched; null if there is no more to say
	FinalState *string       `json:"final_state"`
	Run        *StatusRun    `json:"run"`
	Leader     *StatusLeader `json:"leader"`
	Progress   Progress      `json:"progress"`

	Versions   map[string]int    `json:"versions"` // members by version
	Waiting    *tracking.Waiting `json:"waiting"`
	Paused     *StatusPaused     `json:"paused"`
	Members    []StatusMember    `json:"members"`
	Transcript StatusTranscript  `json:"transcript"`
	Actions    []string          `json:"actions"` // verbs that make sense now
	Unsigned   bool              `json:"unsigned_allowed"`
	Restart    *RestartReport    `json:"restart,omitempty"` // of the last restart of the member asked

	ProgramPath string `json:"program_path,omitempty"` // of the member asked

	// Disabled is why the member asked refuses upgrades; "" if it does not.
	Disabled string `json:"upgrades_disabled,omitempty"`

	// MaxArchive is the most bytes that the member asked takes in an archive. It is 0 from a server with an earlier version.
	MaxArchive int64 `json:"max_archive,omitempty"`

	// StopTimeout is that of the member asked, if it was raised. The member may be unreachable while it stops.
	StopTimeout time.Duration `json:"stop_timeout_ns,omitempty"`

	// Left is an estimate of how long the run still works, without pauses and waits; 0 if none does.
	Left time.Duration `json:"left_ns,omitempty"`

	// Rollback is what a rollback would do now. It is nil from a server with an earlier version.
	Rollback *StatusRollback `json:"rollback,omitempty"`

	// Feed is nil if the member asked follows none.
	Feed *StatusFeed `json:"feed,omitempty"`

	// Fleet is nil unless members come and go.
	Fleet *StatusFleet `json:"fleet,omitempty"`

	// Waves is nil unless a run with a tracking.Rollout has begun.
	Waves *Waves `json:"waves,omitempty"`

	// Analysis is nil until a member of an upgrade has compared its new binary with the previous one.
	Analysis *StatusAnalysis `json:"analysis,omitempty"`

	// RollingRestart is the one in progress, or else the last one since the last run; nil if there is none.
	RollingRestart *tracking.Restart `json:"rolling_restart,omitempty"`

	// Startable is set if the member asked has a Startable hook, and HandOver if its old process takes over again when
	// a new one fails.
	Startable bool `json:"startable_hook,omitempty"`
	HandOver  bool `json:"hand_over,omitempty"`
}

// StatusAnalysis is the canary analysis of a run.
type StatusAnalysis struct {
	// Evidence is from the member that failed or is degraded, or else from one on trial, or else from the first that
	// was judged.
	Evidence tracking.Analysis `json:"evidence"`

	// Alarm is set while at least a quarter of the judged members are degraded. Held means that the run is paused for
	// that reason, until the alarm clears or an operator resumes.
	Alarm string `json:"alarm,omitempty"`
	Held  bool   `json:"held,omitempty"`

	// Route is the worst route of Evidence, if its name was learned from request paths; Evidence.Text names a pattern of
	// the router. It may contain secrets, so it is absent for read-only callers and in a fleet.
	Route string `json:"route,omitempty"`

	Degraded []string `json:"degraded,omitempty"` // the first 200 members that are degraded now
	Deferred []string `json:"deferred,omitempty"` // members that rolled back, and still get a second turn
}

// StatusFleet is what holds for a fleet beyond one run.
type StatusFleet struct {
	Target       string   `json:"target"`        // version that late members catch up to; "" if there is none
	Oldest       string   `json:"oldest"`        // version that can still use the shared data; "" if any can
	MinAvailable int      `json:"min_available"` // members that must serve while another one restarts
	CatchingUp   []string `json:"catching_up"`   // members that do so now

	// Migration is the version whose NoWayBack keeps older members out of service while no newer one serves.
	// If its migration has failed, see UnstageOptions.SchemaUnchanged.
	Migration string `json:"migration,omitempty"`

	// LostRollback is a release whose rollback the database has lost. Repeat that rollback before a commit.
	LostRollback string `json:"lost_rollback,omitempty"`
}

// StatusRollback says where a rollback would go, by what the members run and keep. A member in
// neither list runs To already, was given up, or has not said what it runs. Files and data are
// checked when the rollback is asked for.
type StatusRollback struct {
	To      string   `json:"to"`      // version; "" if there is no way back
	Members []string `json:"members"` // that would go back
	Cannot  []string `json:"cannot"`  // that cannot go back; the rollback is refused unless they are forgotten

	// Further says that a rollback has finished, and To is older than its target. To go there,
	// name it in RollbackOptions.To: without that the request counts as a repetition.
	Further bool `json:"further,omitempty"`

	// Forward says that To is newer than what runs. A rollback goes there only if RollbackOptions.To names it, and
	// no screen advises that.
	Forward bool `json:"forward,omitempty"`

	// ByName are other kept versions, such as one that was rolled back. A rollback goes to one of them only if
	// RollbackOptions.To names it.
	ByName []string `json:"by_name,omitempty"`
}

// StatusRun is the run part of a Status.
type StatusRun struct {
	ID           string     `json:"id"`
	Kind         string     `json:"kind"` // upgrade, rollback
	Plan         string     `json:"plan"`
	From         string     `json:"from"`
	To           string     `json:"to"`
	Archive      string     `json:"archive_digest"`
	ArchiveSize  int64      `json:"archive_size"`
	SignedBy     []string   `json:"signed_by"`
	Unsigned     bool       `json:"unsigned"`
	Expires      *time.Time `json:"expires,omitempty"` // from when on no run begins with the archive
	Overrides    []string   `json:"overrides"`
	AllowOutage  bool       `json:"allow_outage"`      // nobody can write while a member restarts, and somebody agreed
	Forgotten    []string   `json:"forgotten"`         // members that are not waited for
	RetryOf      *string    `json:"retry_of"`          // failed run that this one goes on with
	RollbackOf   *string    `json:"rollback_of"`       // run that this one undoes
	BackTo       *string    `json:"back_to,omitempty"` // version that a rollback would bring all members to now; null if there is none
	StartedBy    string     `json:"started_by"`
	StartedAt    *time.Time `json:"started_at"`
	FinishedAt   *time.Time `json:"finished_at"`
	Result       *string    `json:"result"` // finished, failed, cancelled
	Reason       *string    `json:"reason"`
	FailedMember *string    `json:"failed_member"`
	FailedCheck  *string    `json:"failed_check,omitempty"` // that it failed, by its id, if it was that alone
	CommittedAt  *time.Time `json:"committed_at"`           // when the way back was given up
	CommittedBy  string     `json:"committed_by"`

	Note tracking.Note `json:"note,omitzero"` // of StartedBy

	Cut *tracking.CutWork `json:"cut,omitempty"` // nil if no work was cut

	Message     string `json:"message,omitempty"`      // why it has failed: Reason as a sentence
	RestoreData bool   `json:"restore_data,omitempty"` // as in RollbackOptions

	// GoesBack is the rollback that begins by itself once this run is cancelled.
	GoesBack *StatusBack `json:"goes_back,omitempty"`

	// FailedNextUpgrade is true if FailedMember has rolled this release back because it failed the next-upgrade check.
	// A retry has to skip that check.
	FailedNextUpgrade bool `json:"failed_next_upgrade,omitempty"`
}

// StatusBack is a rollback that has not begun yet.
type StatusBack struct {
	Run string `json:"run"` // the id that it will have
	To  string `json:"to"`  // version
	By  string `json:"by"`
}

// StatusPaused is whose pause it is.
type StatusPaused struct {
	By    string    `json:"by"`
	Since time.Time `json:"since"`
}

// StatusLeader is who coordinates, and which takeover that is.
type StatusLeader struct {
	Member   string `json:"member"`
	Takeover uint64 `json:"takeover"`
}

// Progress counts the members of a run. Those that ran the target before they had
// a turn, those that are forgotten, and those in Waves.Failed, are skipped.
type Progress struct {
	Done    int `json:"done"`
	Skipped int `json:"skipped"`
	Total   int `json:"total"`
}

// StatusMember is one member in a Status.
type StatusMember struct {
	ID       string     `json:"id"`
	URL      string     `json:"url"`
	Role     string     `json:"role"` // leader, voter, non-voter, single; member in a fleet
	Healthy  bool       `json:"healthy"`
	Ill      *time.Time `json:"unhealthy_since"` // as far as the record says; null if it does not
	Version  string     `json:"version"`         // "" if it has not said yet
	Holds    bool       `json:"holds"`           // what is staged, and has verified it by itself
	Program  string     `json:"digest"`
	State    string     `json:"state"` // a tracking.State
	Since    *time.Time `json:"since"`
	Until    *time.Time `json:"until"`
	Took     float64    `json:"took_seconds"` // of its turn, once done
	Away     float64    `json:"away_seconds"` // not reachable, once done
	Attempt  int        `json:"attempt"`
	Boot     string     `json:"boot"`
	NewBoot  bool       `json:"boot_new"` // another than when its turn began
	Reason   *string    `json:"reason"`   // why it is in this state, or what it waits for
	Message  *string    `json:"message"`  // the same as a sentence
	Previous *string    `json:"previous"` // version of the program that is kept

	Zone string `json:"zone,omitempty"` // as the member says

	// NotServing is the reason why the member serves no clients, such as Outdated; "" if it does.
	// Healthy only means that the member responds.
	NotServing string `json:"not_serving,omitempty"`
	NoWayBack  bool   `json:"no_way_back,omitempty"` // its binary has ruled out a rollback

	// Damaged says why its replica may differ from those of the other members; "" if there is no reason. No upgrade
	// transfers leadership to it, until an operator has repaired it and run the command repaired there.
	Damaged string `json:"damaged,omitempty"`

	// Turn is nil before its turn in this run. With more than 1,000 members it is nil after that too.
	Turn *StatusTurn `json:"turn,omitempty"`

	// ProgramPath is where its program lies; "" if it has not said. Only who may run upgrades is told.
	ProgramPath string `json:"program_path,omitempty"`

	// Output has the last lines that the program wrote which failed on this member in this run, or its panic.
	// They may hold secrets, so only who may run upgrades is told.
	Output []string `json:"output,omitempty"`

	// Expected is the version that the last run left, if the member runs another one (drift).
	// It is "" while a run works, and for a member that does not answer.
	Expected string `json:"expected_version,omitempty"`
	// Behind says why a member of a fleet has not caught up by itself.
	Behind string `json:"behind,omitempty"`
	// Duplicate says that several running servers of a fleet have this ID. The other fields describe only one of them.
	Duplicate bool `json:"duplicate,omitempty"`

	// PutBackAt is when the program from before is put back, unless the new one is well by
	// then. It is there while a member is on trial, or about to be.
	PutBackAt *time.Time `json:"put_back_at,omitempty"`

	// OnTrial says that its program is still on trial although its turn is over. The member
	// finishes that trial by itself, and nobody gets a turn until then.
	OnTrial bool `json:"on_trial,omitempty"`

	// AtPath says, while no run is under way, that the next start of this member does not
	// run what runs now: AtPathOther or AtPathNone. "" if it does, or nobody knows.
	AtPath string `json:"at_path,omitempty"`

	// Silent says why a member that is not healthy does not answer, as the member asked has
	// seen it. Certificate is until when that of the member is valid, if it should have been
	// renewed by now.
	Silent      string     `json:"no_answer,omitempty"`
	Certificate *time.Time `json:"certificate_until,omitempty"`

	// Revoked are the keys that signed the release of Previous, if the member would refuse
	// it today because they are not trusted there any more.
	Revoked []string `json:"previous_revoked,omitempty"`

	// Data are there while no run works, if the library keeps copies of this member's data.
	Data *StatusData `json:"data,omitempty"`

	// Bake is there while the member is in a bake time, or has failed the last one; not while a run is under way.
	Bake *StatusBake `json:"bake,omitempty"`

	// Old are the processes that still run on its machine after a hand-over, the oldest first.
	Old []OldProcess `json:"old_processes,omitempty"`
}

// An OldProcess has handed over to a new one, and still runs.
type OldProcess struct {
	PID     int       `json:"pid"`
	Version string    `json:"version"`
	State   string    `json:"state"`          // OldStandby, OldFinishing or OldStopping
	Since   time.Time `json:"since"`          // the hand-over
	Until   time.Time `json:"until,omitzero"` // when its work is cut; only in OldFinishing

	// What it has not finished; zero in OldStandby. The figures may be a few seconds old.
	Connections int  `json:"connections"`
	Jobs        int  `json:"jobs"`    // reported with restart.Sockets.Request
	InStop      bool `json:"in_stop"` // it waits for the application's stop functions
}

// The states of an OldProcess.
const (
	OldStandby   = "standby"   // it takes over again if its successor fails its trial
	OldFinishing = "finishing" // it takes no new work
	OldStopping  = "stopping"  // it exits within seconds, and cuts what is unfinished
)

// StatusTurn has the times of a member's turn, as far as that has come. They are read from the clocks of several members.
type StatusTurn struct {
	Began time.Time `json:"began_at"`          // it prepares
	Left  time.Time `json:"left_at,omitzero"`  // it is away
	Back  time.Time `json:"back_at,omitzero"`  // the new program is on trial
	Ended time.Time `json:"ended_at,omitzero"` // it was accepted, or has failed
}

// StatusBake is the bake time of one member: after the run it watches the new version, and has it rolled
// back if that keeps crashing or stays unhealthy.
type StatusBake struct {
	Version string    `json:"version"`
	Until   time.Time `json:"until,omitzero"`  // at the earliest; zero once it is over
	Crashes int       `json:"crashes"`         // so far
	Alarm   string    `json:"alarm,omitempty"` // what is wrong, and what was done about it; "" if nothing is
}

// What may lie at the path of a program that runs, besides that.
const (
	AtPathOther = "other" // another program
	AtPathNone  = "none"  // nothing
)

// StatusTranscript is the newest part of the transcript.
type StatusTranscript struct {
	Total int             `json:"total"` // lines ever written for this run
	Lines []tracking.Line `json:"lines"`
}

// RestartReport counts what the last restart did to clients.
type RestartReport struct {
	Waited  time.Duration `json:"waited_ns"` // for requests in flight
	Away    time.Duration `json:"away_ns"`   // from the last accept of the old process to Ready of the new
	Cut     int           `json:"cut"`       // connections closed with a request in flight
	Retired int           `json:"retired"`
}

// ReasonOutOfResources in Status.Waiting says that the member that answers lacks disk space
// or file descriptors, and tries again. It is not in the record: no other member tells it.
const ReasonOutOfResources = reasons.OutOfResources
