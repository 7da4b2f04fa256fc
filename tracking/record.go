package tracking

import "time"

// Keys of the record.
const (
	KeyPlan   = "plan"
	KeyRun    = "run"
	KeyMember = "member/" // begins what MemberKey returns
)

// Format is the layout of the record that this release writes. It also reads
// every older one. Values of a newer one are not touched.
const Format = 1

// A Status says how far an upgrade is, in the words that clients of the API
// know.
type Status string

// The life of an upgrade. Empty where nothing is staged.
const (
	None     Status = ""
	Staging  Status = "staging"
	Staged   Status = "staged"
	Working  Status = "working"
	Finished Status = "finished"
	Failed   Status = "failed"
)

// A Wish is what the operator wants of a working run.
type Wish string

// Wishes.
const (
	Go     Wish = ""
	Pause  Wish = "pause" // no member starts; what is in flight is completed
	Cancel Wish = "cancel"
)

// A State is where the turn of one member stands.
type State string

// The states of a turn, in their order; a turn that fails goes to TurnFailed
// from any of them.
const (
	Pending    State = "pending" // never stored: the member has no turn yet
	Granted    State = "granted"
	Claimed    State = "claimed"
	Prepared   State = "prepared"
	Restarting State = "restarting"
	Rejoining  State = "rejoining"
	Accepted   State = "accepted" // gate C held; the member writes its last word
	Done       State = "done"     // never stored in a turn: the last word of the member
	Skipped    State = "skipped"  // likewise
	TurnFailed State = "failed"
)

// What a run is for: its Kind.
const (
	KindUpgrade  = "upgrade"
	KindRollback = "rollback" // to the previous version
)

// A Run is the value of KeyRun. It holds everything that decides what may happen next:
// every step of a turn is a swap of it, whoever makes the step. Its size does not depend
// on the number of members.
type Run struct {
	Format   int    `json:"format"`
	Rev      uint64 `json:"rev"`      // grows with every swap, also across emptying
	Takeover uint64 `json:"takeover"` // grows whenever another process begins to coordinate
	Leader   string `json:"leader"`   // member that coordinates, "" if none did yet
	Boot     string `json:"boot"`     // boot id of the coordinating process

	ID          string    `json:"id"`
	Kind        string    `json:"kind,omitempty"` // KindUpgrade or KindRollback
	Status      Status    `json:"status"`
	Wish        Wish      `json:"wish,omitempty"`
	Phase       string    `json:"phase,omitempty"` // refines Status, where there is more to say
	Archive     Archive   `json:"archive"`
	By          string    `json:"by,omitempty"` // principal that staged or started
	From        string    `json:"from,omitempty"`
	CancelledBy string    `json:"cancelled_by,omitempty"`
	PausedBy    string    `json:"paused_by,omitempty"` // while Wish is Pause
	PausedAt    time.Time `json:"paused_at,omitzero"`
	RetryOf     string    `json:"retry_of,omitempty"` // id of the failed run that this one goes on with
	Origin      string    `json:"origin,omitempty"`   // id of the first of the runs that go on with one another; "" in that one

	// RollbackOf is the ID of the run that a rollback undoes; "" if it is not known. If
	// that run went on with an earlier one, it is the first of them. From is then the
	// version that is undone. Archive has only the Product, and the Version to go back
	// to, as the member knows it that has begun the run.
	RollbackOf string `json:"rollback_of,omitempty"`

	// What was decided at the start. The coordinator makes the Plan of it, with the members
	// of that moment.
	Plan      string   `json:"plan,omitempty"` // its id
	Rules     Rules    `json:"rules,omitzero"`
	Forgotten []string `json:"forgotten,omitempty"`

	Staged  time.Time `json:"staged_at,omitzero"`
	Started time.Time `json:"started_at,omitzero"`
	Ended   time.Time `json:"ended_at,omitzero"`

	// Members that came or went since the plan was frozen.
	Joined []string `json:"joined,omitempty"`
	Left   []string `json:"left,omitempty"`

	Stalled []string `json:"stalled,omitempty"` // members of a fleet that did not get on with their turn, and get no other

	Turns   []Turn   `json:"turns,omitempty"`
	Waiting *Waiting `json:"waiting,omitempty"`
	Wave    Wave     `json:"wave,omitzero"`
	Fetch   Fetch    `json:"fetch,omitzero"`

	FinalState   string   `json:"final_state,omitempty"`
	Reason       string   `json:"reason,omitempty"`        // why it failed, CamelCase
	FailedMember string   `json:"failed_member,omitempty"` // whose turn failed
	LastMember   string   `json:"last_member,omitempty"`   // the member worked on last
	LastAddr     string   `json:"last_addr,omitempty"`     // its API URL
	LastState    string   `json:"last_state,omitempty"`    // one line
	Overrides    []string `json:"overrides,omitempty"`     // ids of checks that were skipped

	Removed time.Time `json:"removed_at,omitzero"` // when the run became a tombstone

	// Committed is when the way back was given up, by CommittedBy: no member keeps the
	// previous program any more.
	Committed   time.Time `json:"committed_at,omitzero"`
	CommittedBy string    `json:"committed_by,omitempty"`

	// Ran are the versions that have run on all members, the latest last; two at most. It
	// is passed on from run to run. A rollback goes to the last of them that is not what
	// all members run now.
	Ran []string `json:"ran,omitempty"`

	// Rejected are the last versions that were rolled back before this run, and not installed successfully since.
	// A rollback goes to one of them only if a person names it.
	Rejected []string `json:"rejected,omitempty"`

	// Back is a rollback that begins by itself once this run has ended, which is being
	// cancelled for it.
	Back Back `json:"back,omitzero"`

	// Objections are the causes for which the update policy has paused a run, each after the ID of that run and a
	// space. An operator who resumes the run overrules them.
	Objections []string `json:"objections,omitempty"`

	// Told is the ID of the run whose end the host was told of. A program that does not
	// know this field keeps it, perhaps in another run.
	Told string `json:"told,omitempty"`

	// Notes are what By and CancelledBy have said: see SetNote.
	Notes []RunNote `json:"notes,omitempty"`

	// Data says what became of the data of a member that went back: see NoteData. The transcript
	// says so of each.
	Data DataOutcome `json:"data,omitzero"`

	Fleet FleetState `json:"fleet,omitzero"`

	Analysis RunAnalysis `json:"analysis,omitzero"` // read it with Analyzed
	Cut      *CutWork    `json:"cut,omitempty"`     // read it with CutWork

	Restart *Restart `json:"rolling_restart,omitempty"` // the last rolling restart since this run began

	Lines int    `json:"lines"` // transcript lines ever written for this run
	Log   []Line `json:"log,omitempty"`

	Extra Extra `json:"-"` // fields of newer releases, kept
}

// Back is a rollback that was asked for while an upgrade worked, with everything that was
// decided then. It counts only for the run Of: a program that does not know this field
// keeps it, perhaps in another run.
type Back struct {
	Of        string   `json:"of"`  // id of the run that is cancelled for it
	Run       string   `json:"run"` // id that the rollback will have
	To        string   `json:"to"`  // version that all members go to
	By        string   `json:"by,omitempty"`
	Plan      string   `json:"plan,omitempty"`
	Rules     Rules    `json:"rules,omitzero"`
	Forgotten []string `json:"forgotten,omitempty"`
	Overrides []string `json:"overrides,omitempty"`

	Extra Extra `json:"-"`
}

// GoesBack reports whether a rollback begins by itself once r has been cancelled.
func (r Run) GoesBack() bool { return r.Back.Of != "" && r.Back.Of == r.ID }

// Archive says what is installed.
type Archive struct {
	Digest   string   `json:"digest"` // of the archive
	Sums     string   `json:"sums"`   // of sha256sums
	Size     int64    `json:"size"`   // bytes
	Product  string   `json:"product"`
	Version  string   `json:"version"`
	Counter  uint64   `json:"counter"`
	SignedBy []string `json:"signed_by,omitempty"`
	Unsigned bool     `json:"unsigned,omitempty"`

	Expires time.Time `json:"expires,omitzero"` // for display: each member goes by the archive itself

	Extra Extra `json:"-"`
}

// Chain is the ID of the first run, if r goes on with an earlier one; otherwise the ID of
// r.
func (r Run) Chain() string {
	if r.Origin != "" {
		return r.Origin
	}
	return r.ID
}

// A Turn is the part of one member in a run. The record has it only while that member is
// being upgraded.
type Turn struct {
	Member  string        `json:"member"`
	Addr    string        `json:"addr,omitempty"`
	Attempt int           `json:"attempt"`
	State   State         `json:"state"`
	Since   time.Time     `json:"since"`            // for display
	Began   time.Time     `json:"began"`            // of the turn, for display
	Budget  time.Duration `json:"budget"`           // left, at the last rewrite; 0 once the member was given up
	OldBoot string        `json:"old_boot"`         // of the process that claimed
	NewBoot string        `json:"new_boot"`         // of the process that rejoined
	Asked   string        `json:"asked,omitempty"`  // nonce of the restart question
	Answer  string        `json:"answer,omitempty"` // the nonce that was granted
	Digest  string        `json:"digest"`           // the program the member must run
	From    string        `json:"from"`             // version before

	// Left and Back are when the old program stopped serving and the new one rejoined, for display.
	Left time.Time `json:"left_at,omitzero"`
	Back time.Time `json:"back_at,omitzero"`

	// Confirm is how long the new program has, from its start, to become healthy. After
	// that the member puts the previous one back. 0 if that is not known.
	Confirm time.Duration `json:"confirm,omitempty"`

	// Waiting takes the place of that of the Run while several turns are in flight.
	Waiting *Waiting `json:"waiting,omitempty"`
	Zone    string   `json:"zone,omitempty"` // of the member at its grant

	// Canary is set for the first wave, or the first member, if others follow. Its trial lasts until there is evidence.
	Canary bool `json:"canary,omitempty"`

	// Yields is set by a leader that obeys Report.Busy, so a busy member may give this turn back.
	Yields bool `json:"yields,omitempty"`

	// Verdict is VerdictFailed if canary analysis has caused the rollback that failed this turn.
	Verdict string `json:"verdict,omitempty"`

	// LeaderTrial keeps the last voter on its binary until a leader with the new one has passed its trial. It counts
	// only while it equals Run.Takeover, so a leader that does not know it ends the wait.
	LeaderTrial uint64 `json:"leader_trial,omitempty"`

	// Leadership that stands in the way of the restart.
	To        string `json:"to,omitempty"`        // member that it is being handed to
	Handovers int    `json:"handovers,omitempty"` // how often that was tried

	Reason string `json:"reason,omitempty"`
	Text   string `json:"text,omitempty"` // one line for the operator

	Extra Extra `json:"-"`
}

// Waiting says why a run does not move on.
type Waiting struct {
	Gate    string    `json:"gate,omitempty"` // A, B or C
	Reason  string    `json:"reason"`
	Member  string    `json:"member,omitempty"`
	Because []string  `json:"because_of,omitempty"`
	Message string    `json:"message"`
	Since   time.Time `json:"since"`
	Until   time.Time `json:"until,omitzero"`
	Owner   string    `json:"until_owner,omitempty"`
	Do      string    `json:"do,omitempty"`

	Extra Extra `json:"-"`
}

// A Line is one line of the transcript, written in the swap that it reports.
type Line struct {
	Seq    int       `json:"seq"` // from 1, in its run
	At     time.Time `json:"at"`
	Member string    `json:"member,omitempty"`
	Type   string    `json:"type"` // member.prepared, run.started, ...
	Text   string    `json:"text"`

	Extra Extra `json:"-"`
}

// A Plan is the value of KeyPlan. It is fixed when the run starts, before the first turn.
type Plan struct {
	Format  int      `json:"format"`
	Run     string   `json:"run"`
	ID      string   `json:"id"`      // hash over archive, members and policy
	Members []string `json:"members"` // empty in a large fleet
	Rules   Rules    `json:"rules"`

	// Forgotten are members that are gone for good, by the word of an operator:
	// nobody waits for them, and they get no turn.
	Forgotten []string `json:"forgotten,omitempty"`

	Extra Extra `json:"-"` // fields of newer releases, kept
}

// Rules are the limits and options of a run. They are copied into the plan, so that a
// coordinator of another release keeps to them.
type Rules struct {
	// MaxUnavailable is 1 for ever. Earlier versions obey it, and with 2 would restart two of three voters
	// together. Waves are in Rollout, which they ignore.
	MaxUnavailable int           `json:"max_unavailable"`
	MemberTimeout  time.Duration `json:"member_timeout"`
	RestartLease   time.Duration `json:"restart_lease"`
	MinHealthy     time.Duration `json:"min_healthy"`

	// AllowOutage lets a member restart although no quorum is left without it. Nobody can
	// write until it is back.
	AllowOutage bool `json:"allow_outage,omitempty"`

	// PauseAfter pauses the run once this many members have had their turn. After that it
	// is 0 in the Run.
	PauseAfter int `json:"pause_after,omitempty"`

	// RestoreData has each member of a rollback replace its data by the copy that belongs to
	// the kept program, and put them aside.
	RestoreData bool `json:"restore_data,omitempty"`

	// BakeTime is how long each member watches the new version after an upgrade has ended.
	BakeTime time.Duration `json:"bake_time,omitempty"`

	Rollout Rollout `json:"rollout,omitzero"`

	Extra Extra `json:"-"`
}

// A Report is the value of MemberKey(id): what that member says of itself,
// written by it alone. Nothing in it permits anything.
type Report struct {
	Format   int       `json:"format"`
	Member   string    `json:"member"`
	Addr     string    `json:"addr,omitempty"`
	Zone     string    `json:"zone,omitempty"`
	Boot     string    `json:"boot"`
	Version  string    `json:"version"`
	Program  string    `json:"program"` // digest of what runs
	Platform string    `json:"platform"`
	Formats  []int     `json:"formats"`             // record formats it reads
	Writes   int       `json:"writes,omitempty"`    // the one it writes
	Previous string    `json:"previous,omitempty"`  // version of the program that is kept beside it
	Revoked  []string  `json:"revoked,omitempty"`   // keys that signed that one, and are not trusted there any more
	Keeps    []string  `json:"keeps,omitempty"`     // versions of the programs that are kept beside that one
	Holds    string    `json:"holds,omitempty"`     // sums of the release that is held and was verified there
	HoldsFor string    `json:"holds_for,omitempty"` // id of the run that Holds was said in
	Lacks    *Lack     `json:"lacks,omitempty"`     // what keeps it from holding the release
	Checked  *Checked  `json:"checked,omitempty"`
	Rejoin   *Rejoin   `json:"rejoin,omitempty"`
	Last     *LastWord `json:"last,omitempty"`
	At       time.Time `json:"at"`

	// OnTrial is the boot ID of the process whose program is on trial, with or without a
	// turn. It counts only if it is Boot: a program that does not know this field keeps it.
	OnTrial string `json:"on_trial,omitempty"`

	// NoWayBack is the boot ID of a process whose binary has ruled out a rollback. It also counts only if it is Boot.
	NoWayBack string `json:"no_way_back,omitempty"`

	// Features name what the program of the process FeaturesOf can do. They count only if that
	// is Boot: a program that does not know these two fields keeps them as they are.
	Features   []string `json:"features,omitempty"`
	FeaturesOf string   `json:"features_of,omitempty"`

	// ProgramPath is where its program lies. It is on record for the time when the member hangs, and cannot be asked.
	ProgramPath string `json:"program_path,omitempty"`

	Presence Presence `json:"presence,omitzero"` // in a fleet
	Busy     Busy     `json:"busy,omitzero"`
	Standing Standing `json:"standing,omitzero"`

	// Analysis is that of the last upgrade of this member. It counts only if AnalysisOf is Boot.
	Analysis   *Analysis `json:"analysis,omitempty"`
	AnalysisOf string    `json:"analysis_of,omitempty"`

	// FailedNextUpgrade lists the versions that the member has rolled back because they failed the next-upgrade check.
	FailedNextUpgrade []string `json:"failed_next_upgrade,omitempty"`

	Extra Extra `json:"-"` // fields of newer releases, kept
}

// Busy says that the application puts off the restart of a member. It counts only if Boot is that of the Report.
type Busy struct {
	Run    string        `json:"run"` // that works, or that has set the target of a fleet
	Boot   string        `json:"boot"`
	Reason string        `json:"reason"` // in the words of the application
	Limit  time.Duration `json:"limit"`  // BusyTimeout of the member
	Until  time.Time     `json:"until"`  // when that expires, for display

	Extra Extra `json:"-"`
}

// A Lack says why a member does not hold the release of a run.
type Lack struct {
	Run    string `json:"run"`
	Reason string `json:"reason"` // CamelCase
	Text   string `json:"text"`

	// Refused says that the member will not take the release, and does not try again.
	// Otherwise it goes on trying.
	Refused bool `json:"refused,omitempty"`

	Extra Extra `json:"-"`
}

// Checked is what a member has found before any member was changed: its prerequisites,
// and the answer of the new program to a probe.
type Checked struct {
	Run    string `json:"run"`
	Target string `json:"target"` // digest of the program this member must run

	Version string `json:"version,omitempty"` // of that program, if it is not that of the archive

	// Waves says that both the program that has checked and its target can have a turn beside others.
	Waves bool `json:"waves,omitempty"`

	// Traffic is set if the member has client traffic by which canary analysis can judge its new binary.
	Traffic bool `json:"traffic,omitempty"`

	// FromArchive is set if a member of a fleet does not keep the target of a rollback, and installs its archive.
	FromArchive bool `json:"from_archive,omitempty"`

	Reason string `json:"reason,omitempty"`
	Text   string `json:"text,omitempty"`  // what is wrong; "" if nothing
	Check  string `json:"check,omitempty"` // that fails, by its id, if it is but one

	Extra Extra `json:"-"`
}

// A Rejoin shows how a member is after its restart: that the process Boot runs Program,
// has applied everything that was committed when it came back, and serves. Trouble says
// what is missing.
type Rejoin struct {
	Run     string `json:"run"`
	Attempt int    `json:"attempt"`
	Boot    string `json:"boot"`
	Program string `json:"program"`
	Reason  string `json:"reason,omitempty"`
	Trouble string `json:"trouble,omitempty"` // "" while all is well

	// Soaking says that a member has not been healthy for MinHealthy yet, by its own clock. The clock of the
	// coordinator is not enough: a member that is stuck or dead cannot report that.
	Soaking bool `json:"soaking,omitempty"`

	// AnalyzedUntil is set while canary analysis prolongs the trial, and is the latest end of that. Soaking is then
	// set too.
	AnalyzedUntil time.Time `json:"analyzed_until,omitzero"`

	// PutBackAt is when that process puts the previous program back, unless it is healthy
	// by then; zero if it does not.
	PutBackAt time.Time `json:"put_back_at,omitzero"`

	Extra Extra `json:"-"`
}

// A LastWord is how a member says that its turn has ended. If it loses the new binary later in the run, it changes
// State to TurnFailed.
type LastWord struct {
	Run     string        `json:"run"`
	Attempt int           `json:"attempt"`
	State   State         `json:"state"` // Done, Skipped or TurnFailed
	Version string        `json:"version"`
	Program string        `json:"program"`
	Reason  string        `json:"reason,omitempty"`
	Text    string        `json:"text,omitempty"`
	Took    time.Duration `json:"took"`
	Away    time.Duration `json:"away"` // not reachable

	// Began, Left and Back are those of its Turn.
	Began time.Time `json:"began,omitzero"`
	Left  time.Time `json:"left_at,omitzero"`
	Back  time.Time `json:"back_at,omitzero"`

	Extra Extra `json:"-"`
}
