package api

import (
	"encoding/json"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Severity determines whether a failed [Check] blocks the upgrade or only warns. It also rates a [Finding].
type Severity string

// These are the severities of a [Check].
const (
	Blocker Severity = "blocker" // a failure refuses the upgrade
	Warning Severity = "warning" // a failure is only reported
)

// A Result states whether a [Check] passed, failed, was skipped or could not run.
type Result string

// These are the results of a [Check].
const (
	// Pass means that the prerequisite is met.
	Pass Result = "pass"
	// Fail means that the prerequisite is not met.
	Fail Result = "fail"
	// NotRun means that the prerequisite could not be tested. Check.Seen gives the reason.
	NotRun Result = "not-run"
	// Skipped means that the check would fail, but the operator or the configuration has waived it.
	Skipped Result = "skipped"
)

// These are the IDs of the checks that concern an archive, a run or the cluster, rather than one machine.
// docs/reference/reasons.md lists all checks.
const (
	CheckSignature = "archive-signature" // the archive is signed by trusted keys
	CheckCounter   = "archive-counter"   // the release counter is high enough for this machine
	CheckExpiry    = "archive-expiry"    // the archive has not expired
	CheckContents  = "archive-contents"  // the archive has acceptable contents
	CheckOlder     = "archive-older"     // the release is not older than a running version

	CheckLibrary = "library-version" // no member or binary has a library that is too old for this one

	CheckIdle  = "run-in-progress" // no other run or rolling restart is in progress
	CheckAlarm = "canary-alarm"    // warns if there is an alarm of any source

	CheckMembers   = "members-healthy"      // all members respond
	CheckServing   = "members-serving"      // warns if fleet members are out of service
	CheckSkipped   = "member-skipped"       // warns, instead of blocking, if a fleet skips a failing member
	CheckDistinct  = "members-distinct"     // warns if several servers of a fleet share an ID
	CheckLeader    = "leader-known"         // the cluster has a leader
	CheckQuorum    = "quorum-without-one"   // the cluster keeps its quorum while a member restarts
	CheckTwoVoters = "two-voters"           // replaces CheckQuorum in a cluster of two voters
	CheckHandOver  = "leader-can-hand-over" // warns if leadership cannot be transferred
	CheckOwn       = "members-own"          // every member has checked its own machine

	CheckCertificate = "member-certificate" // a member's TLS certificate stays valid long enough
	CheckPort        = "member-port-open"   // warns if the port for members admits any client
	CheckGate        = "outdated-stops"     // warns if an outdated fleet member would keep working
)

// CheckNextStart is the ID of the check that tests whether a server could start again. If it warns, interactive
// commands ask for confirmation.
const CheckNextStart = "next-start"

// CheckCanary is the ID to list among the skipped checks to turn off canary analysis, the comparison of a new binary's
// traffic with that of the previous one. No [Check] has this ID.
const CheckCanary = "canary-analysis"

// These are the IDs of the checks of a restart into the installed files. See [CheckOptions.Installed].
const (
	CheckRestartAllowed = "restart-allowed" // the record and the membership allow the restart
	CheckInstalledFile  = "installed-file"  // a member would get through its turn
)

// CheckResponseContent is the ID to list among the skipped checks so that canary analysis ignores the bodies and media
// types of responses. No [Check] has this ID.
const CheckResponseContent = "response-content"

// These are the IDs to list among the skipped checks to turn off one trial of a cluster: that of the new binary as the
// leader, or that of its snapshot code. No [Check] has these IDs.
const (
	CheckLeaderTrial   = "leader-trial"
	CheckSnapshotTrial = "snapshot-trial"
)

// CheckDataHook is the ID of the check that a hook can vouch for the application's databases after a rollback.
const CheckDataHook = "data-hook"

// CheckDataReadable is the ID to list among the skipped checks of a rollback, to confirm that its target can read a
// database for which no hook vouches. No [Check] has this ID.
const CheckDataReadable = "data-readable"

// CheckBusy is the ID to list among the skipped checks to ignore the Busy hook and long requests, for which a server
// postpones its upgrade. Requests that make no progress are then cut. No [Check] has this ID.
const CheckBusy = "busy"

// A Check is the outcome of testing one prerequisite of an upgrade, such as free disk space or a valid signature.
type Check struct {
	// ID is the check's stable name in kebab-case, such as "archive-signature".
	ID string `json:"id"`
	// Member is the ID of the member that was checked, or "" for a check of the whole cluster.
	Member string `json:"member"`
	// Severity determines whether a failure blocks the upgrade or only warns.
	Severity Severity `json:"severity"`
	// Result states whether the check passed.
	Result Result `json:"result"`
	// Title summarizes the outcome in one sentence.
	Title string `json:"title"`
	// Seen gives the details that the check observed.
	Seen string `json:"seen,omitempty"`
	// Why explains why the prerequisite matters.
	Why string `json:"why,omitempty"`
	// Fix describes how to resolve a failure. It is never empty for a failed check.
	Fix Fix `json:"fix,omitzero"`
	// Skippable reports whether to suggest --skip-check. It is false if the upgrade would fail anyway.
	Skippable bool `json:"skippable"`
	// Reason is the machine-readable reason for rejecting an archive or a restart, as in [Refusal.Reason].
	Reason string `json:"reason,omitempty"`
	// Objector is the version whose Startable hook has failed the check, if that is the cause.
	Objector string `json:"objector,omitempty"`
	// At is the time at which the check ran.
	At time.Time `json:"at"`
}

// A Fix describes how an operator can resolve a failed [Check].
type Fix struct {
	// Text is the advice in words.
	Text string `json:"text,omitempty"`
	// Command is a shell command that applies the fix, ready to paste.
	Command string `json:"command,omitempty"`
	// Where is the member on which to run Command.
	Where string `json:"where,omitempty"`
}

// CheckOptions describe the upgrade to check or plan.
type CheckOptions struct {
	// Head describes an archive that has not been uploaded yet. If it is nil, the staged archive is used.
	Head *archive.Head
	// Skip lists the IDs of checks whose failure is ignored. Only skippable checks may be listed.
	Skip []string

	// AllowOutage assumes that restarts may interrupt service. See [StartOptions.AllowOutage].
	AllowOutage bool
	// Forget lists the IDs of permanently removed members, which are excluded and not waited for.
	Forget []string
	// Replace is the run ID of a staged archive that the new one would replace. See [StageOptions.Replace].
	Replace string

	// BakeTime is the monitoring period after the upgrade that a plan assumes. See [StartOptions.BakeTime].
	BakeTime time.Duration
	// Rollout holds the wave sizes and failure limits to assume. See [StartOptions.Rollout].
	Rollout tracking.Rollout

	// Here checks only the local machine, not the other members or the cluster. Members set it in requests to each
	// other.
	Here bool
	// Probe also starts the staged binary briefly to query its version, as the start of an upgrade does.
	Probe bool
	// Rollback is a version. If it is set together with Here, the only check is whether this member can roll back to
	// that version.
	Rollback string
	// RestoreData makes the Rollback check assume that the member also restores the copy of its data.
	RestoreData bool
	// Unattended makes the Rollback check assume an automatic rollback, whose warnings no operator confirms.
	Unattended bool

	// Installed checks a restart of all members with [RestartOptions.Installed] instead of an upgrade. Only Skip,
	// AllowOutage, Here and Probe apply to it. Without Probe, an installed file that is new stays unchecked.
	Installed bool
}

// A RollbackCheck explains why a member cannot roll back. It is empty if the member can.
type RollbackCheck struct {
	// Reason is the machine-readable cause, as in [Refusal.Reason].
	Reason string `json:"reason,omitempty"`
	// Message describes the obstacle in one sentence.
	Message string `json:"message,omitempty"`
	// Remedy suggests what the operator can do next.
	Remedy string `json:"remedy,omitempty"`
}

// A CheckReport holds the results of testing the prerequisites of an upgrade on all members.
type CheckReport struct {
	// Ready reports whether the upgrade may start, because no blocking check has failed.
	Ready bool `json:"ready"`
	// Installed reports that Ready and Checks are about a restart, as [CheckOptions.Installed] has requested.
	Installed bool `json:"installed,omitempty"`
	// Product is the product name of the responding member.
	Product string `json:"product"`
	// Version is the version that the responding member runs.
	Version string `json:"version"`
	// Program is the base name of the server's binary.
	Program string `json:"program"`
	// Platform is the platform for which the responding member's binary was built.
	Platform archive.Platform `json:"platform"`
	// Archive describes the release that was checked. It is nil if there was none.
	Archive *archive.Release `json:"archive,omitempty"`
	// Members lists the members of the cluster.
	Members []MemberBrief `json:"members"`
	// Excluded lists the members that the upgrade would leave out, which are missing from Members.
	Excluded []string `json:"excluded,omitempty"`
	// Checks holds the outcome of each check.
	Checks []Check `json:"checks"`

	// Rollback is the result of the rollback check, if [CheckOptions.Rollback] requested one.
	Rollback *RollbackCheck `json:"rollback,omitempty"`
}

// A MemberBrief summarizes one member of the cluster in a [CheckReport].
type MemberBrief struct {
	// ID identifies the member in its cluster.
	ID string `json:"id"`
	// Role is the member's role, such as "leader" or "voter". See [StatusMember.Role].
	Role string `json:"role"`
	// Version is the version that the member runs.
	Version string `json:"version"`
	// Healthy reports whether the member responds.
	Healthy bool `json:"healthy"`
}

// A PlanReport is a preview of an upgrade: the order of the members, the limits, and the effect on clients.
type PlanReport struct {
	// ID is a hash of the archive, the members and the limits. Pass it in [StartOptions.Plan] to start exactly this
	// plan.
	ID string `json:"id"`
	// Product is the name of the product to upgrade.
	Product string `json:"product"`
	// From is the version before the upgrade.
	From string `json:"from"`
	// To is the version that the upgrade would install.
	To string `json:"to"`
	// Voters is the number of voting members.
	Voters int `json:"voters"`
	// Quorum is the number of voters that must stay up. In a fleet, it is the number of other members that must serve
	// while one restarts.
	Quorum int `json:"quorum"`
	// Steps has one entry for each member that takes part, in the order in which they would upgrade.
	Steps []PlanStep `json:"steps"`
	// Excluded lists the other members: those in [CheckOptions.Forget], and those that staging has excluded.
	Excluded []string `json:"excluded,omitempty"`
	// Limits holds the time limits of the upgrade.
	Limits PlanLimits `json:"limits"`
	// Cost describes the effects on clients, one sentence each.
	Cost []string `json:"cost"`
	// WayBack describes in words which version is kept for a rollback.
	WayBack string `json:"way_back"`
	// Data describes how the application's data is protected, in sentences.
	Data []string `json:"data"`
	// Ready reports whether the upgrade may start, because no blocking check has failed.
	Ready bool `json:"ready"`
	// Archive describes the release that would be installed.
	Archive *archive.Release `json:"archive,omitempty"`
	// Problems lists the checks that failed.
	Problems []Check `json:"problems,omitempty"`

	// Bake describes the monitoring after the upgrade, in sentences. It is empty without a bake time.
	Bake []string `json:"bake,omitempty"`

	// Fleet reports whether the members are replicas that share a database and may join or leave at any time.
	Fleet bool `json:"fleet,omitempty"`

	// Waves describes the batches in which the members would upgrade. It is nil without a [tracking.Rollout].
	Waves *Waves `json:"waves,omitempty"`

	// OlderLibraries is empty. The commands of library version 0.7.0 expect the key.
	OlderLibraries []json.RawMessage `json:"older_libraries"`
}

// A PlanStep describes the upgrade of one member in a [PlanReport].
type PlanStep struct {
	// Member is the member's ID.
	Member string `json:"member"`
	// Addr is the member's URL.
	Addr string `json:"addr"`
	// From is the version that the member runs now.
	From string `json:"from"`
	// To is the version that the member would install.
	To string `json:"to"`
	// Now is the digest of the binary that the member runs now.
	Now string `json:"digest_now"`
	// Then is the digest of the binary that the member would install, or "" if it is unknown.
	Then string `json:"digest_then"`
	// Because explains the member's position in the order, or why it is skipped.
	Because string `json:"because"`
	// Last is how long the member's last upgrade or rollback took, or 0 if that is unknown.
	Last time.Duration `json:"last_time_ns"`
	// Zone is the member's failure domain, if it has one.
	Zone string `json:"zone,omitempty"`
}

// PlanLimits are the time limits of a planned upgrade.
type PlanLimits struct {
	// Member is the time allowed to upgrade one member.
	Member time.Duration `json:"member_ns"`
	// MinHealthy is how long a new binary must stay healthy to be accepted.
	MinHealthy time.Duration `json:"min_healthy_ns"`
}
