package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file decides when staging is complete, or has failed.

// coordinateStaging marks the run as staged once every member has the release, or in a fleet enough of them. It fails
// the run if the release is refused or the archive is lost, and otherwise returns the zero Step.
func (v *View) coordinateStaging() Step {
	if id, lack := v.stagingRefusal(); lack != nil {
		return v.FailRun(v.Draft(), id, lack.Reason, id+" "+lack.Text)
	}

	participants := v.Participants()
	holds := func(id string) bool { return v.Holds(v.Reports[id]) }
	holding := len(MemberIDsWhere(participants, holds))

	// Do not depend on a single member's copy while the fleet's store may still get one.
	onlyCopy := holding == 1 && v.Local.ArchiveUnshared
	if onlyCopy && v.stagingIdleFor() < sharedStoreTimeout {
		return Step{}
	}

	enoughInFleet := v.Fleet && v.stagedInFleet()
	switch {
	case enoughInFleet || holding == len(participants):
		return v.markStaged(onlyCopy)
	case holding == 0:
		return v.failIfArchiveLost()
	}
	return Step{}
}

// stagingIdleFor returns, in a fleet, the time since the number of members that have the release last changed.
func (v *View) stagingIdleFor() time.Duration { return v.Local.WaitedFor[""] }

// failIfArchiveLost returns the step that fails a run whose release no member has, if the member that received the
// upload has lost it too. Otherwise it returns the zero Step.
func (v *View) failIfArchiveLost() Step {
	uploader := v.Uploader()
	if !v.uploaderLostArchive(uploader) {
		return Step{}
	}

	// In a fleet, wait before failing, because the shared store may have a copy.
	if v.Fleet && v.stagingIdleFor() < SkipTimeout {
		return Step{}
	}
	return v.FailRun(v.Draft(), uploader, reasons.ArchiveLost,
		"no member has the archive any more: "+uploader+", which received it, has lost it or left the cluster")
}

// stagingRefusal returns a member whose refusal of the release fails the run, and its explanation. lack is nil if there
// is none. In a cluster one refusal is enough, and in a fleet most members must refuse.
func (v *View) stagingRefusal() (id string, lack *runstate.Lack) {
	if v.Fleet {
		id := v.refusedByFleet()
		if id == "" {
			return "", nil
		}
		return id, v.cannotHold(id)
	}

	for _, member := range v.Participants() {
		lack := v.Reports[string(member.ID)].Lacks
		if lack != nil && lack.Run == v.Run.ID && lack.Refused {
			return string(member.ID), lack
		}
	}
	return "", nil
}

// markStaged returns the step that marks the run as staged, and lists the members that have the release. onlyCopy means
// that one member has it, and the fleet's store does not.
func (v *View) markStaged(onlyCopy bool) Step {
	var where string
	if v.Fleet {
		holders := MemberIDsWhere(v.Members, func(id string) bool { return v.Holds(v.Reports[id]) })
		lacking := MemberIDsWhere(v.Members, func(id string) bool { return !v.Holds(v.Reports[id]) })
		where = NamesOrCount(holders)
		if len(lacking) > 0 {
			where += ", not yet on " + ListNames(lacking, " ")
		}
		if onlyCopy {
			where += ", not yet in the fleet's store"
		}
	} else {
		where = NamesOrCount(memberIDs(v.Members))
	}

	run := v.Draft()
	run.Status = tracking.Staged
	run.Phase = ""
	run.Staged = v.Now
	text := fmt.Sprintf("staged %s on %s; %s", Title(run.Archive), where, signedBy(run.Archive))
	run.Add(v.Now, "", "run.staged", text)
	return writeRun(run)
}

// Uploader returns the member that received the uploaded archive, or "" if that is unknown.
func (v *View) Uploader() string {
	for _, line := range v.Run.Log {
		if line.Type == "archive.verified" {
			return line.Member
		}
	}
	return ""
}

// uploaderLostArchive reports whether the member that received the upload has lost the archive or left the cluster.
func (v *View) uploaderLostArchive(uploader string) bool {
	if uploader == "" {
		return false
	}
	if _, listed := v.MemberOf(uploader); !listed {
		return true
	}

	lack := v.Reports[uploader].Lacks
	return lack != nil && lack.Run == v.Run.ID
}
