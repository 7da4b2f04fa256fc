package decide

import (
	"fmt"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// AnyRuns reports whether a member is known to run that version.
func (v *View) AnyRuns(version string) bool {
	return version != "" && v.anyMember(func(id string) bool { return v.runningVersion(id) == version })
}

// TargetVersion returns the version that this run installs on member.
func (v *View) TargetVersion(member string) string {
	if c := v.checkResult(member); c != nil && c.Version != "" {
		return c.Version
	}
	return v.RunVersion()
}

// Committable returns the previous versions that a commit would delete, separated by spaces. own is the local member's
// previous version. It returns a refusal if a commit is not possible, for example while two versions run or a member is
// on trial.
func (v *View) Committable(own string) (kept string, err error) {
	notFinished := func(member, why string) error {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished, Member: member,
			Message: why + "; the rollback target is kept until all members run one version",
			Remedy:  "finish the upgrade, or roll back; then commit"}
	}
	switch r, due := v.Run, v.DueRollback(); {
	case r.Fleet.Halted != "":
		return "", &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished, Message: r.Fleet.Halted, Remedy: "resume first"}
	case due.Version != "":
		return "", &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished,
			Message: "the database has lost the rollback of " + due.Version + ", so new machines could not catch up",
			Remedy:  "repeat it, and then commit: rollback --to " + shellquote.Join(due.BackTo)}
	case r.Status == tracking.Finished, r.Status == tracking.None:
	case r.Status == tracking.Failed && v.oneVersion():
		return "", &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished,
			Message: fmt.Sprintf("run %s failed, and all members run %s; there is nothing to commit", r.ID, v.Local.Version),
			Remedy:  "continue with retry or another release; or keep the current version, and remove the run with unstage"}
	default:
		return "", notFinished("", fmt.Sprintf("run %s is %s", r.ID, r.Status))
	}
	var versions []string
	for _, m := range v.Members {
		id := string(m.ID)
		version := v.Reports[id].Version
		previous := v.Reports[id].Previous
		if id == v.Self {
			version = v.Local.Version
			previous = own
		}
		switch {
		case v.Fleet && !v.Healthy(id): // the member applies the commit when it returns
			continue
		case version == "" || v.Run.Status == tracking.None && !v.Healthy(id):
			return "", notFinished(id, id+" has not reported its version")
		case v.OnTrial(id):
			return "", &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished, Member: id,
				Message: fmt.Sprintf("%s is still on trial with %s, and may have to roll back to the previous binary", id, version),
				Remedy:  "wait for the end of its trial; then commit"}
		case version != v.Local.Version && v.Fleet && v.Run.Fleet.Target.Version != "":
			return "", &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished, Member: id,
				Message: fmt.Sprintf("%s runs %s, and %s %s; the rollback target is kept until all members run one version", id, version, v.Self, v.Local.Version),
				Remedy:  "wait until the outdated member has caught up, or stop it if the status shows that it cannot; then commit"}
		case version != v.Local.Version:
			return "", notFinished(id, fmt.Sprintf("%s runs %s, and %s %s", id, version, v.Self, v.Local.Version))
		}
		if previous != "" && !strings.Contains(" "+kept+" ", " "+previous+" ") {
			versions = append(versions, previous)
			kept = strings.Join(versions, " ")
		}
	}
	if kept == "" && v.Fleet && v.Run.Fleet.Oldest != v.Local.Version {
		return "an older binary", nil // the commit still bars machines that start with an older binary
	}
	if kept == "" {
		return "", &api.Refusal{Kind: api.Conflict, Reason: reasons.NothingToCommit,
			Message: "no member keeps a binary to roll back to", Remedy: "leave it so"}
	}
	return kept, nil
}

// oneVersion reports whether all members are healthy, and report the same version as the local member.
func (v *View) oneVersion() bool {
	return !v.anyMember(func(id string) bool { return v.runningVersion(id) != v.Local.Version || !v.Healthy(id) })
}

// mustFinalize reports whether the local member should now delete its previous binary, because an operator has
// committed the upgrade. A commit applies to one version, so a member that was upgraded since keeps its previous
// binary.
func (v *View) mustFinalize() bool {
	ended := v.Run.Status == tracking.Finished || v.Run.Status == tracking.None
	return ended && !v.Run.Committed.IsZero() && !v.Local.CommitApplied && !v.upgradedSinceCommit(v.Self) && !v.Local.OnTrial &&
		!v.Local.OldProcessRunning &&
		(!v.Fleet || v.Local.Version == commonVersion(&v.Run)) // a member may have started with any version
}

// CommitKey returns a string that identifies the operator's commit in r, or "" if there is none. A member remembers the
// key, so that it does not delete its previous binary again for the same commit.
func CommitKey(r *tracking.Run) string {
	if r.Committed.IsZero() {
		return ""
	}
	return r.ID + " " + r.Committed.Format(time.RFC3339Nano)
}

// Tombstone returns the step that marks the run as removed by who. Its result and transcript remain readable.
func (v *View) Tombstone(who string) Step {
	r := v.Draft()
	r.Archive.Version = v.RunVersion()
	what := fmt.Sprintf("archive of %s and the record", Title(r.Archive))
	if r.Kind == tracking.KindRollback {
		what = "the record of the rollback to " + Title(r.Archive)
	}
	r.Add(v.Now, "", "run.removed", fmt.Sprintf("removed%s: %s. Now: %s", By(who), what, v.describeVersions()))
	r.Status = tracking.None
	r.Wish = tracking.Go
	r.Phase = ""
	r.Turns = nil
	r.Removed = v.Now
	r.Archive = tracking.Archive{Product: r.Archive.Product, Version: r.Archive.Version}
	r.Back = tracking.Back{}
	return writeRun(r)
}
