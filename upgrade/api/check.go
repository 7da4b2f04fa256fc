package api

import (
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// Severity of a Check.
type Severity string

// Severities.
const (
	Blocker Severity = "blocker" // fails: the upgrade is refused
	Warning Severity = "warning" // fails: it is said
)

// Result of a Check.
type Result string

// Results.
const (
	Pass    Result = "pass"
	Fail    Result = "fail"
	NotRun  Result = "not-run" // could not be judged here, Seen says why
	Skipped Result = "skipped" // would fail; somebody chose to go on without it
)

// IDs of the checks that are about an archive, a run or the cluster, and not about one
// machine.
const (
	CheckSignature = "archive-signature"
	CheckCounter   = "archive-counter"
	CheckExpiry    = "archive-expiry"
	CheckContents  = "archive-contents"
	CheckOlder     = "archive-older" // warns where a release is older than what runs

	CheckIdle  = "run-in-progress"
	CheckAlarm = "canary-alarm" // warns

	CheckMembers   = "members-healthy"
	CheckServing   = "members-serving"  // in a fleet; warns
	CheckSkipped   = "member-skipped"   // in a fleet; warns, in place of a member's blocking checks
	CheckDistinct  = "members-distinct" // in a fleet; warns
	CheckLeader    = "leader-known"
	CheckQuorum    = "quorum-without-one"
	CheckTwoVoters = "two-voters"           // in place of CheckQuorum where there are two
	CheckHandOver  = "leader-can-hand-over" // warns
	CheckOwn       = "members-own"          // whether every member has judged its own machine

	CheckCertificate = "member-certificate" // of a member, whether it lasts
	CheckPort        = "member-port-open"   // warns where the members' port lets anybody in
	CheckGate        = "outdated-stops"     // in a fleet; warns where an outdated binary would go on working
)

// CheckNextStart is the ID of the check whether a server could start again. Where it warns,
// the commands ask at a terminal before they go on.
const CheckNextStart = "next-start"

// CheckCanary is the ID by which canary analysis is skipped. It is not a prerequisite, and has no Check.
const CheckCanary = "canary-analysis"

// CheckBusy is the ID by which the Busy hook is overruled. Like CheckCanary, it has no Check.
const CheckBusy = "busy"

// A Check is one prerequisite, judged on one member.
type Check struct {
	ID        string    `json:"id"` // kebab-case; never renamed
	Member    string    `json:"member"`
	Severity  Severity  `json:"severity"`
	Result    Result    `json:"result"`
	Title     string    `json:"title"` // what is wrong (or right), one sentence
	Seen      string    `json:"seen,omitempty"`
	Why       string    `json:"why,omitempty"`
	Fix       Fix       `json:"fix,omitzero"`     // never empty for a check that failed
	Skippable bool      `json:"skippable"`        // whether to offer --skip-check; not where the upgrade would fail anyway
	Reason    string    `json:"reason,omitempty"` // why an archive is refused, as its Refusal has it
	At        time.Time `json:"at"`
}

// A Fix is what the operator can do about a failed Check.
type Fix struct {
	Text    string `json:"text,omitempty"`
	Command string `json:"command,omitempty"` // ready to paste
	Where   string `json:"where,omitempty"`   // member to run it on
}

// CheckOptions say what to check against.
type CheckOptions struct {
	Head *archive.Head // of an archive that is not here yet; what is staged if nil
	Skip []string      // ids of checks to go on without; only skippable ones

	AllowOutage bool     // as in StartOptions
	Forget      []string // as in StartOptions
	Replace     string   // as in StageOptions

	BakeTime time.Duration    // as in StartOptions; for a plan
	Rollout  tracking.Rollout // likewise

	// Here leaves out the other members and the cluster: members ask it of each other.
	Here bool
	// Probe also starts the new program of what is staged once, as a run does first.
	Probe bool
	// Rollback, with Here, checks whether this member can go back to that version, and nothing else.
	// RestoreData says that it would do so with the copy of its data.
	Rollback    string
	RestoreData bool
}

// A RollbackCheck says why a member cannot go back, as a Refusal does. It is empty if it can.
type RollbackCheck struct {
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
	Remedy  string `json:"remedy,omitempty"`
}

// A CheckReport is the result of all checks on all members.
type CheckReport struct {
	Ready    bool             `json:"ready"`
	Product  string           `json:"product"`
	Version  string           `json:"version"` // that runs on the member asked
	Program  string           `json:"program"` // base name
	Platform archive.Platform `json:"platform"`
	Archive  *archive.Release `json:"archive,omitempty"` // nil if there was none to check
	Members  []MemberBrief    `json:"members"`
	Checks   []Check          `json:"checks"`

	Rollback *RollbackCheck `json:"rollback,omitempty"` // the answer to CheckOptions.Rollback
}

// A MemberBrief is one line of a table of members.
type MemberBrief struct {
	ID      string `json:"id"`
	Role    string `json:"role"` // as in StatusMember
	Version string `json:"version"`
	Healthy bool   `json:"healthy"`
}

// A PlanReport says what a run would do.
type PlanReport struct {
	ID       string           `json:"id"` // hash over archive, members and policy
	Product  string           `json:"product"`
	From     string           `json:"from"`
	To       string           `json:"to"`
	Voters   int              `json:"voters"`
	Quorum   int              `json:"quorum"`
	Steps    []PlanStep       `json:"steps"`
	Limits   PlanLimits       `json:"limits"`
	Cost     []string         `json:"cost"` // a sentence each
	WayBack  string           `json:"way_back"`
	Data     []string         `json:"data"` // a sentence each; null from servers of an earlier version
	Ready    bool             `json:"ready"`
	Archive  *archive.Release `json:"archive,omitempty"`
	Problems []Check          `json:"problems,omitempty"` // checks that failed

	Bake []string `json:"bake,omitempty"` // a sentence each; none without a bake time

	Fleet bool `json:"fleet,omitempty"` // members come and go; Quorum is how many must serve beside one that restarts

	Waves *Waves `json:"waves,omitempty"` // nil without a tracking.Rollout
}

// A PlanStep is the turn of one member.
type PlanStep struct {
	Member  string        `json:"member"`
	Addr    string        `json:"addr"`
	From    string        `json:"from"`
	To      string        `json:"to"`
	Now     string        `json:"digest_now"`
	Then    string        `json:"digest_then"`
	Because string        `json:"because"`
	Last    time.Duration `json:"last_time_ns"` // of its last turn, 0 if unknown
	Zone    string        `json:"zone,omitempty"`
}

// PlanLimits are the limits of a run.
type PlanLimits struct {
	Member     time.Duration `json:"member_ns"`
	MinHealthy time.Duration `json:"min_healthy_ns"`
}
