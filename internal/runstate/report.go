package runstate

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A Report is the state that a member publishes about itself, under its [MemberKey]. Only that member writes it. A
// Report is informational: all permissions are stored in the [Run].
type Report struct {
	// Format is the version of the stored layout. See [Format].
	Format int `json:"format"`

	// Member is the ID of the reporting member.
	Member string `json:"member"`

	// Addr is the base URL of the member's upgrade API, if known.
	Addr string `json:"addr,omitempty"`

	// Zone is the member's availability zone, if configured.
	Zone string `json:"zone,omitempty"`

	// Boot is the boot ID of the reporting process: a random ID that changes with every start of the server.
	Boot string `json:"boot"`

	// Version is the version of the running binary.
	Version string `json:"version"`

	// Program is the digest of the running binary.
	Program string `json:"program"`

	// Platform names the operating system and architecture of the running binary.
	Platform string `json:"platform"`

	// Formats lists the versions of the shared record's JSON layout that the member's binary can read. See [Format].
	Formats []int `json:"formats"`

	// Writes is the version of the shared record's JSON layout that the member's binary writes. See [Format].
	Writes int `json:"writes,omitempty"`

	// Previous is the version of the previous binary, which the member keeps for a rollback.
	Previous string `json:"previous,omitempty"`

	// Revoked lists the keys that signed the previous binary, and that the member no longer trusts.
	Revoked []string `json:"revoked,omitempty"`

	// Keeps lists the versions of the binaries that the member keeps in addition to Previous.
	Keeps []string `json:"keeps,omitempty"`

	// Holds identifies the release that the member has fetched and verified, by its [Archive.Sums].
	Holds string `json:"holds,omitempty"`

	// HoldsFor is the ID of the run for which Holds was reported.
	HoldsFor string `json:"holds_for,omitempty"`

	// Lacks explains why the member does not have the release archive of a run, or is nil.
	Lacks *Lack `json:"lacks,omitempty"`

	// Checked is the result of the member's pre-upgrade checks, or nil.
	Checked *Checked `json:"checked,omitempty"`

	// Rejoin is the member's health after its restart into a new binary, or nil.
	Rejoin *Rejoin `json:"rejoin,omitempty"`

	// Last is the result of the member's most recent upgrade or rollback, or nil.
	Last *LastWord `json:"last,omitempty"`

	// At is when the report was written.
	At time.Time `json:"at"`

	// OnTrial equals Boot while the running binary is on probation and not yet accepted, even outside a run. Any other
	// value is stale: a binary that does not know this field preserves it.
	OnTrial string `json:"on_trial,omitempty"`

	// NoWayBack equals Boot if the running binary has forbidden rollbacks, typically before an irreversible migration.
	// Any other value is stale.
	NoWayBack string `json:"no_way_back,omitempty"`

	// Features lists the library features that the member's binary supports. It is valid only if FeaturesOf equals
	// Boot, because a binary that does not know these two fields preserves them. One name holds the library version,
	// as in "leaderlast(0.8.0)".
	Features []string `json:"features,omitempty"`

	// FeaturesOf is the boot ID of the process that wrote Features.
	FeaturesOf string `json:"features_of,omitempty"`

	// ProgramPath is the path of the member's binary. It is stored so that it is available when the member hangs and
	// cannot be queried.
	ProgramPath string `json:"program_path,omitempty"`

	// Presence is the member's live state, such as its readiness. It is set only in fleets.
	Presence Presence `json:"presence,omitzero"`

	// Busy is set while the application postpones the member's restart.
	Busy Busy `json:"busy,omitzero"`

	// Standing reports problems of the member as a replica or as the leader during a run.
	Standing Standing `json:"standing,omitzero"`

	// Crashes counts the crashes of the member's observed binary during a run. It is stale unless CrashesOf equals Boot.
	Crashes   int    `json:"crashes,omitempty"`
	CrashesOf string `json:"crashes_of,omitempty"`

	// Observed equals Boot while the binary is on trial or observed. It is reported only while [Run.LastGood] is set.
	Observed string `json:"observed,omitempty"`

	// Snapshot is the outcome of the snapshot that [tracking.Turn.Snapshot] has requested in the run with the ID
	// SnapshotOf.
	Snapshot   string `json:"snapshot,omitempty"`
	SnapshotOf string `json:"snapshot_of,omitempty"`
	// LostLeadership is the ID of the last run in which the member lost leadership while requests were failing.
	LostLeadership string `json:"lost_leadership,omitempty"`
	// UnknownExits is the ID of the last run in which the member's crashes as the leader, or in a snapshot, included an
	// exit of unknown cause.
	UnknownExits string `json:"unknown_exits,omitempty"`

	// Analysis is the result of canary analysis for the member's last upgrade. It is valid only if AnalysisOf equals
	// Boot.
	Analysis *tracking.Analysis `json:"analysis,omitempty"`

	// AnalysisOf is the boot ID of the process that wrote Analysis.
	AnalysisOf string `json:"analysis_of,omitempty"`

	// FailedNextUpgrade lists the versions that the member has rolled back because they could not have been upgraded
	// again (the next-upgrade check).
	FailedNextUpgrade []string `json:"failed_next_upgrade,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// Busy reports that the application is postponing a member's restart.
type Busy struct {
	// Run is the ID of the run in progress, or of the run that set a fleet's target version.
	Run string `json:"run"`

	// Boot identifies the busy process. The value is stale unless this equals [Report.Boot].
	Boot string `json:"boot"`

	// Reason is the application's explanation of why it is busy.
	Reason string `json:"reason"`

	// Limit is how long the member may postpone its restart (BusyTimeout).
	Limit time.Duration `json:"limit"`

	// Until is when Limit expires. It is for display only.
	Until time.Time `json:"until"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// A Lack explains why a member does not have the release archive of a run.
type Lack struct {
	// Run is the ID of the run whose archive is missing.
	Run string `json:"run"`

	// Reason is a CamelCase code for the cause.
	Reason string `json:"reason"`

	// Text explains the cause to the operator.
	Text string `json:"text"`

	// Refused is set if the member has rejected the release, and will not fetch it again. Otherwise it keeps trying.
	Refused bool `json:"refused,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// Checked is the result of a member's pre-upgrade checks, which run before any member is changed. They cover the
// machine's prerequisites and a brief test start of the new binary.
type Checked struct {
	// Run is the ID of the run for which the member was checked.
	Run string `json:"run"`

	// Target is the digest of the binary that this member must install.
	Target string `json:"target"`

	// Version is the version of the binary to install, if it differs from that of the archive.
	Version string `json:"version,omitempty"`

	// Waves is always set, for library version 0.7.0.
	Waves bool `json:"waves,omitempty"`

	// Traffic is set if the member has client traffic by which canary analysis can judge its new binary.
	Traffic bool `json:"traffic,omitempty"`

	// RolePaths has the keys of the health paths that the member does not answer with 2xx, separated by spaces.
	RolePaths string `json:"role_paths,omitempty"`

	// FromArchive is set if a fleet member lacks the binary that a rollback restores, and will install it from its
	// archive.
	FromArchive bool `json:"from_archive,omitempty"`

	// Reason is a CamelCase code for the cause of a failure.
	Reason string `json:"reason,omitempty"`

	// Text describes the failure, or is "" if all checks passed.
	Text string `json:"text,omitempty"`

	// Check is the ID of the failed check, if exactly one failed.
	Check string `json:"check,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// A Rejoin is a member's health report after it has restarted into a new binary. Unless Trouble is set, the member is
// serving, and has applied everything that the cluster had committed when it returned.
type Rejoin struct {
	// Run is the ID of the run in which the member restarted.
	Run string `json:"run"`

	// Attempt is the [tracking.Turn.Attempt] in which the member restarted.
	Attempt int `json:"attempt"`

	// Boot identifies the new process. See [Report.Boot].
	Boot string `json:"boot"`

	// Program is the digest of the binary that the new process runs.
	Program string `json:"program"`

	// Reason is a CamelCase code for Trouble.
	Reason string `json:"reason,omitempty"`

	// Trouble explains why the member is not healthy, or is "" if it is.
	Trouble string `json:"trouble,omitempty"`

	// Soaking is set until the member has been healthy for [tracking.Rules.MinHealthy] by its own clock. The leader's
	// clock is not enough, because a member that hangs or has crashed cannot report its failure.
	Soaking bool `json:"soaking,omitempty"`

	// AnalyzedUntil is set while canary analysis delays the acceptance of the new binary, and is the latest end of that
	// delay. Soaking is then set too.
	AnalyzedUntil time.Time `json:"analyzed_until,omitzero"`

	// Awaits says what canary analysis does until AnalyzedUntil, as in "is waiting for client requests". It may be "".
	Awaits string `json:"awaits,omitempty"`

	// PutBackAt is when the member will roll back to its previous binary unless it is healthy by then. It is zero if
	// there is no such deadline.
	PutBackAt time.Time `json:"put_back_at,omitzero"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// A LastWord is the result that a member reports at the end of its part of an upgrade or rollback. If the member loses
// the new binary later in the run, it changes State to [tracking.TurnFailed].
type LastWord struct {
	// Run is the ID of the run that the result belongs to.
	Run string `json:"run"`

	// Attempt is the [tracking.Turn.Attempt] that produced the result.
	Attempt int `json:"attempt"`

	// State is the result: [tracking.Done], [tracking.Skipped] or [tracking.TurnFailed].
	State tracking.State `json:"state"`

	// Version is the version that the member ran at the end of its turn.
	Version string `json:"version"`

	// Program is the digest of the binary that the member ran at the end of its turn.
	Program string `json:"program"`

	// Reason is a CamelCase code for the cause of a failure.
	Reason string `json:"reason,omitempty"`

	// Text explains the result to the operator.
	Text string `json:"text,omitempty"`

	// Took is the duration of the member's turn.
	Took time.Duration `json:"took"`

	// Away is how long clients could not reach the member during its restart.
	Away time.Duration `json:"away"`

	// Began is when the member's turn began.
	Began time.Time `json:"began,omitzero"`

	// Left is when the old binary stopped serving.
	Left time.Time `json:"left_at,omitzero"`

	// Back is when the new binary rejoined the cluster.
	Back time.Time `json:"back_at,omitzero"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}
