package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file has the steps that end staging. The [Rules] decide when it is complete, or has failed.

// failStaging returns the step that fails the run because member id refuses the release, as lack explains.
func (v *View) failStaging(id string, lack *runstate.Lack) Step {
	return v.FailRun(v.Draft(), id, lack.Reason, id+" "+lack.Text)
}

// failIfArchiveLost returns the step that fails a run whose release no member has, if the member that received the
// upload has lost it too. Otherwise it returns the zero Step.
func (v *View) failIfArchiveLost() Step {
	uploader := v.Uploader()
	if !v.uploaderLostArchive(uploader) {
		return Step{}
	}
	return v.FailRun(v.Draft(), uploader, reasons.ArchiveLost,
		"no member has the archive any more: "+uploader+", which received it, has lost it or left the cluster")
}

// hasRelease reports whether member id has verified and stored the release for this run.
func (v *View) hasRelease(id string) bool { return v.Holds(v.Reports[id]) }

// markStaged returns the step that marks the run as staged. where names the members that have the release.
func (v *View) markStaged(where string) Step {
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
