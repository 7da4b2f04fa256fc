package situation

import (
	"slices"
	"strings"
	"sync"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A Wait classifies how a wait ends.
type Wait int

// The kinds of Wait. The zero value is for reasons that are not waits, or are unknown to this version.
const (
	Routine    Wait = iota + 1 // is part of every run
	Bounded                    // ends automatically, at worst with a rollback
	Manual                     // may last until a person acts
	ManualFeed                 // likewise, and blocks updates from the feed
)

// A Recovery is a way to continue after a failed run.
type Recovery int

// The recoveries. A Reason may combine them.
const (
	Retry      Recovery = 1 << iota
	RetrySame           // retry a binary that has already failed
	NewRelease          // install a fixed or newer release
	Restage             // upload the same archive again
)

// includes reports whether r has one of the given recoveries.
func (r Recovery) includes(ways Recovery) bool { return r&ways != 0 }

// A Reason is what a reason in a status means for an operator. docs/reference/reasons.md is generated from these.
type Reason struct {
	Summary   string // has no path or address, so read-only callers get it in place of the message
	Wait      Wait
	Contained bool     // the failure leaves the member on a binary that works
	Fix       string   // the manual step, if there is one
	Then      Recovery // after that step, if the run has failed
}

// ReasonOf returns the meaning of a reason. For one that is not in the table, the advice is to retry.
func ReasonOf(reason string) Reason {
	if meaning, known := Table()[reason]; known {
		return meaning
	}

	// "SomeNewReason" becomes "some new reason".
	summary := strings.ToLower(wordStart().ReplaceAllString(reason, "$1 $2"))
	return Reason{Summary: summary, Fix: fixError, Then: Retry}
}

var wordStart = lazy.Regexp(`([a-z])([A-Z])`)

const (
	checkLog  = "check the log of the member"
	fixError  = "fix the reported error on the member"
	bringBack = "bring the unavailable members back"
	signIt    = "sign the release with enough trusted keys"
)

// Table returns the meaning of each reason for which a run waits or fails, or a member does not serve.
var Table = sync.OnceValue(func() map[string]Reason {
	wait := func(w Wait, summary, fix string) Reason {
		return Reason{Summary: summary, Wait: w, Fix: fix, Then: Retry}
	}
	fails := func(summary, fix string, then Recovery) Reason {
		return Reason{Summary: summary, Fix: fix, Then: then}
	}
	contained := func(summary, fix string, then Recovery) Reason {
		return Reason{Summary: summary, Contained: true, Fix: fix, Then: then}
	}

	return map[string]Reason{
		reasons.Soaking:        wait(Routine, "the new binary is on trial", ""),
		reasons.LeaderGoesLast: wait(Routine, "the leader restarts last", ""),
		reasons.LeaderOnTrial:  wait(Routine, "the new leader is on trial", ""),
		reasons.OtherInFlight:  wait(Routine, "another member is being upgraded", ""),
		reasons.Stopping:       wait(Routine, "waits for its stop", ""),
		reasons.OtherZone:      wait(Routine, "another zone is being upgraded", ""),
		reasons.Staggering:     wait(Routine, "leaves time before the next member", ""),
		reasons.Drained:        wait(Routine, "drained", ""),

		reasons.NotBackYet:        wait(Bounded, "restarting", ""),
		reasons.CatchingUp:        wait(Bounded, "not in sync with the cluster", ""),
		reasons.ReadyHookNotReady: wait(Bounded, "the new binary is not ready", ""),
		reasons.PuttingBack:       wait(Bounded, "rolling back", ""),
		reasons.MemberBusy:        wait(Bounded, "the application is busy, or a long request is in progress", ""),
		reasons.Committing:        wait(Bounded, "the Committed hook is still running", ""),
		reasons.OnTrial:           wait(Bounded, "still on trial from an earlier run", ""),

		reasons.MemberUnhealthy:    wait(Manual, "not responding", bringBack),
		reasons.NoProgress:         wait(Manual, "a member makes no progress", "check its log, and restart the member"),
		reasons.QuorumAtRisk:       wait(Manual, "too few members are available", bringBack+", or add one"),
		reasons.TooManyDown:        wait(Manual, "more members are down than --max-down allows", bringBack),
		reasons.HandOverRefused:    wait(Manual, "leadership cannot be transferred", "make sure another voter is healthy"),
		reasons.ServerNotReady:     wait(Manual, "the readiness check fails", "make the readiness check of the member pass"),
		reasons.JournalNotWritable: wait(Manual, "the journal cannot be written", "fix disk or permissions on the member"),
		reasons.OutOfResources:     wait(Manual, "out of resources", "free disk space or file descriptors on the member"),
		reasons.NotRunning:         wait(Manual, "the upgrade engine has stalled", "restart the member"),
		reasons.UnknownState:       wait(Manual, "a newer release wrote the record", "ask a member with the newer release"),
		reasons.RequestsFail:       wait(Manual, "a restarted member only fails its requests", "fix it, and restart it"),
		reasons.DrainOverdue:       wait(Manual, "a drained member has not returned", "reboot or repair its machine"),
		reasons.DrainLost:          wait(Manual, "a drained member was evicted", "repair its machine, and start it"),
		reasons.CommitsLost:        wait(Manual, "the database has lost commits", "verify the run and the versions"),

		reasons.RequiredFirst: {Wait: ManualFeed, Summary: "a required release has failed here",
			Fix: "install the required release, or have the maintainer withdraw it"},
		reasons.AwaitsCommit:  {Wait: ManualFeed, Summary: "a commit is required", Fix: "commit the running release"},
		reasons.MixedVersions: {Wait: ManualFeed, Summary: "versions differ", Fix: "finish the upgrade, or roll back"},
		reasons.BelowFloor:    {Wait: ManualFeed, Summary: "the counter is too low", Fix: "ask for a higher release counter"},
		reasons.NoPlatform: {Wait: ManualFeed, Summary: "a platform is missing",
			Fix: "get a build for every platform", Then: NewRelease},

		reasons.PutBack:            contained("the new binary failed, and was rolled back", "", NewRelease|RetrySame),
		reasons.PrerequisiteFailed: contained("a check failed", "fix the failed check on the member", Retry),
		reasons.PrepareFailed:      contained("the new binary could not be prepared", fixError, Retry),
		reasons.NoSpace:            contained("the disk is full", "free disk space on the member", Retry),
		reasons.DrainFailed:        contained("requests did not finish", "remove what blocks the drain", Retry),

		reasons.RestartFailed:       fails("the restart failed", fixError, Retry),
		reasons.NoWayBack:           fails("the new binary failed, and cannot be rolled back", checkLog, NewRelease),
		reasons.LeaderFailed:        fails("the new version failed as the leader, or in a snapshot", checkLog, NewRelease),
		reasons.WrongDigest:         fails("an unexpected binary runs", "find out who replaced the binary", Retry),
		reasons.MemberTimeout:       fails("timed out", checkLog, Retry),
		reasons.RemovedByTheCluster: fails("removed from the cluster", "", Retry),
		reasons.Vanished:            fails("lost during its trial", "find out why the member disappeared", Retry),
		reasons.ArchiveLost:         fails("the archive is lost", "", Restage),
		reasons.RecordRestored:      fails("the record is from a backup", "verify the version of each member", 0),
		reasons.Outdated:            fails("too old for the shared data", "let the member catch up, or replace it", 0),

		reasons.Unsigned:       fails("the archive is not signed", signIt, Restage),
		reasons.UnknownKey:     fails("the signing key is not trusted", signIt, Restage),
		reasons.ThresholdUnmet: fails("too few signatures", signIt, Restage),
		reasons.NotYetValid:    fails("the archive is dated in the future", "set the clock of the member", Retry),
		reasons.Expired:        fails("the archive has expired", "", NewRelease),
		reasons.RolledBack:     fails("the counter is too low", "", NewRelease),

		reasons.NoPrevious:        fails("the previous binary is missing", "", NewRelease),
		reasons.PreviousIsRunning: fails("the previous binary is the running one", "", NewRelease),
		reasons.PreviousChanged:   fails("the previous binary was changed", "find out who changed it", NewRelease),
		reasons.DataNotReadable:   fails("the previous version cannot use the data", "", NewRelease),
	}
})

// QuotesNoError reports whether messages with this reason contain only fixed text, member IDs and versions, and so need
// no redaction.
func QuotesNoError(reason string) bool {
	if wait := ReasonOf(reason).Wait; wait == Routine || wait == ManualFeed {
		return true
	}
	return slices.Contains(plainReasons, reason)
}

// plainReasons are the reasons whose messages quote no error, besides the waits of the kinds Routine and ManualFeed.
var plainReasons = []string{
	reasons.MemberUnhealthy, reasons.QuorumAtRisk, reasons.TooManyDown, reasons.NotBackYet, reasons.OnTrial,
	reasons.CommitsLost, reasons.NotRunning, reasons.Forgotten, reasons.UpToDate, reasons.PolicyTells,
	reasons.Withdrawn, reasons.ReleasePaused, reasons.TriedBefore, reasons.VersionUnknown, reasons.BeyondPolicy,
	reasons.NotInPhase, reasons.TooYoung, reasons.OutsideWindow, reasons.DailyLimit, reasons.Downloading,
	reasons.Baking, reasons.FeedNotRead, reasons.RunInProgress, reasons.AlreadyStaged, reasons.StillStaging,
	reasons.NoProgress, reasons.NoQuorum,
}

// failureReason returns the meaning and advice for a failed run's reason code, adjusted for the failed check and for
// whether the run had started.
func failureReason(run *api.StatusRun) Reason {
	failedCheck := value(run.FailedCheck)
	if failedCheck == failedBefore {
		// This check refuses a binary that was rolled back, so the advice for that rollback applies.
		return ReasonOf(reasons.PutBack)
	}

	meaning := ReasonOf(value(run.Reason))
	switch {
	case run.Excused:
		// The release is not marked as failed, so no check has to be skipped.
		meaning.Then = Retry | NewRelease
	case failedCheck == "new-program-starts":
		// The release itself may be broken.
		meaning.Then |= NewRelease
	case run.StartedAt == nil && meaning.Then == Retry:
		// The run failed while it was staged, so there is nothing to retry.
		meaning.Then = Restage
	}
	return meaning
}

// FixOn returns the advice r.Fix with the words "the member" replaced by the ID member, unless that is empty.
func (r Reason) FixOn(member string) string {
	if member == "" {
		return r.Fix
	}
	return strings.Replace(r.Fix, "the member", member, 1)
}

// Remedy returns what to do about a failed run, as one clause for the record and for notifications. It names the manual
// fix, followed by the commands that the bits of Reason.Then select.
func Remedy(run *api.StatusRun) string {
	meaning := failureReason(run)
	member := value(run.FailedMember)

	commands := meaning.Then.commands()
	memberIsDown := value(run.Reason) == reasons.MemberUnhealthy && member != ""
	if memberIsDown && meaning.Then == Retry {
		commands += "; or, if it is permanently lost, retry --forget " + shellquote.Join(member)
	}

	fix := meaning.FixOn(member)
	switch {
	case fix == "":
		return commands
	case commands == "":
		return fix
	}
	return fix + "; then " + commands
}

// commands lists the recoveries in r as alternatives.
func (r Recovery) commands() string {
	var ways []string
	if r.includes(Restage) {
		ways = append(ways, "stage it again")
	}
	if r.includes(NewRelease) {
		ways = append(ways, "stage a fixed release")
	}
	if r.includes(RetrySame) {
		ways = append(ways, "retry --skip-check "+failedBefore)
	}
	if r.includes(Retry) {
		ways = append(ways, "retry")
	}
	return strings.Join(ways, ", or ")
}
