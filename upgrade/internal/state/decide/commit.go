package decide

import (
	"fmt"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Committable returns the previous versions that a commit would delete, separated by spaces. own is the local member's
// previous version. It returns a refusal if a commit is not possible, for example while two versions run or a member is
// on trial.
func (v *View) Committable(own string) (kept string, err error) {
	if err := v.checkRunCommittable(); err != nil {
		return "", err
	}

	// Check each member, and collect the distinct previous versions.
	for _, m := range v.Members {
		id := string(m.ID)
		if v.Rules().SkipsMembers() && !v.Healthy(id) {
			continue // the member applies the commit when it returns
		}
		if err := v.checkMemberCommittable(id); err != nil {
			return "", err
		}

		previous := v.Reports[id].Previous
		if id == v.Self {
			previous = own
		}
		kept = withDistinctVersion(kept, previous)
	}

	if kept != "" {
		return kept, nil
	}
	if v.Rules().commitBarsOlder() {
		return "an older binary", nil // the commit still bars machines that start with an older binary
	}
	return "", &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.NothingToCommit,
		Message: "no member keeps a binary to roll back to",
		Remedy:  "leave it so",
	}
}

// withDistinctVersion appends version to versions, which are separated by spaces, unless it is empty or among them.
func withDistinctVersion(versions, version string) string {
	if versions == "" {
		return version
	}
	if version == "" || strings.Contains(" "+versions+" ", " "+version+" ") {
		return versions
	}
	return versions + " " + version
}

// checkRunCommittable returns a refusal if the state of the record does not allow a commit.
func (v *View) checkRunCommittable() error {
	run := &v.Run
	if run.Fleet.Halted != "" {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.NotFinished,
			Message: run.Fleet.Halted,
			Remedy:  "resume first",
		}
	}
	if due := v.DueRollback(); due.Version != "" {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.NotFinished,
			Message: "the database has lost the rollback of " + due.Version + ", so new machines could not catch up",
			Remedy:  "repeat it, and then commit: rollback --to " + shellquote.Join(due.BackTo),
		}
	}

	if run.Status == tracking.Finished || run.Status == tracking.None {
		return nil
	}
	if run.Status == tracking.Failed && v.oneVersion() {
		return &api.Refusal{
			Kind:   api.Conflict,
			Reason: reasons.NotFinished,
			Message: fmt.Sprintf("run %s failed, and all members run %s; there is nothing to commit",
				run.ID, v.Local.Version),
			Remedy: "continue with retry or another release; " +
				"or keep the current version, and remove the run with unstage",
		}
	}
	return refuseEarlyCommit("", fmt.Sprintf("run %s is %s", run.ID, run.Status))
}

// checkMemberCommittable returns a refusal unless member id is known to run the local member's version, and has passed
// its trial.
func (v *View) checkMemberCommittable(id string) error {
	version := v.RunningVersion(id)
	mayBeStale := v.Run.Status == tracking.None && !v.Healthy(id) // without a run, reports are not kept up to date
	if version == "" || mayBeStale {
		return refuseEarlyCommit(id, id+" has not reported its version")
	}

	if v.OnTrial(id) {
		return &api.Refusal{
			Kind:   api.Conflict,
			Reason: reasons.NotFinished,
			Member: id,
			Message: fmt.Sprintf("%s is still on trial with %s, and may have to roll back to the previous binary",
				id, version),
			Remedy: "wait for the end of its trial; then commit",
		}
	}

	if version == v.Local.Version {
		return nil
	}
	refusal := refuseEarlyCommit(id, fmt.Sprintf("%s runs %s, and %s %s", id, version, v.Self, v.Local.Version))
	if v.Run.Fleet.Target.Version != "" {
		refusal.Remedy = "wait until the outdated member has caught up, " +
			"or stop it if the status shows that it cannot; then commit"
	}
	return refusal
}

// refuseEarlyCommit returns the refusal of a commit while members may run different versions. member may be "".
func refuseEarlyCommit(member, why string) *api.Refusal {
	return &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.NotFinished,
		Member:  member,
		Message: why + "; the rollback target is kept until all members run one version",
		Remedy:  "finish the upgrade, or roll back; then commit",
	}
}

// oneVersion reports whether all members are healthy, and report the same version as the local member.
func (v *View) oneVersion() bool {
	for _, m := range v.Members {
		id := string(m.ID)
		if v.RunningVersion(id) != v.Local.Version || !v.Healthy(id) {
			return false
		}
	}
	return true
}

// mustFinalize reports whether the local member should now delete its previous binary, because an operator has
// committed the upgrade.
func (v *View) mustFinalize() bool {
	ended := v.Run.Status == tracking.Finished || v.Run.Status == tracking.None
	if !ended || v.Run.Committed.IsZero() || v.Local.CommitApplied {
		return false
	}

	// A commit applies to one version, so a member that was upgraded since keeps its previous binary.
	if v.upgradedSinceCommit(v.Self) {
		return false
	}
	// The previous binary may still be needed.
	if v.Local.OnTrial || v.Local.OldProcessRunning {
		return false
	}
	// The machine of a drained member may be stopped at any moment, which would interrupt the Committed hook.
	if v.Local.Restart.DrainedFor != "" {
		return false
	}
	return v.Rules().runsCommittedVersion()
}

// CommitKey returns a string that identifies the operator's commit in r, or "" if there is none. A member remembers the
// key, so that it does not delete its previous binary again for the same commit.
func CommitKey(r *runstate.Run) string {
	if r.Committed.IsZero() {
		return ""
	}
	return r.ID + " " + r.Committed.Format(time.RFC3339Nano)
}

// NoteCommit records an operator's commit of version in run: the version is no longer rejected, and in a fleet no older
// binary may use the shared data again.
func (v View) NoteCommit(run *runstate.Run, version string) {
	clearRejection(run, version)
	v.Rules().barOlder(run, version)
}
