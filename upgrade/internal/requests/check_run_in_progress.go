package requests

import (
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// checkIdle checks that no other run, staged archive or rolling restart blocks an upgrade to rel. opt.Head is set if
// the request is about an archive that has yet to be uploaded, rather than the staged one.
func checkIdle(v *decide.View, opt api.CheckOptions, rel *archive.Release) api.Check {
	run := &v.Run
	check := api.Check{
		ID:       api.CheckIdle,
		Member:   v.Self,
		Severity: api.Blocker,
		Result:   api.Pass,
		Title:    "no other run is in progress",
		At:       v.Now,
	}

	// A halted fleet upgrades no member until an operator resumes it. That gets only a warning, so it must not hide a
	// run in progress, which is a blocker.
	if run.Fleet.Halted != "" && run.Status != tracking.Working {
		waiting := statusof.Waiting(v)
		check.Severity = api.Warning
		check.Result = api.Fail
		check.Title = "The fleet is halted: " + waiting.Message + "."
		check.Fix = api.Fix{Text: waiting.Do}
		return check
	}

	if situation.BlocksUpgrades(run.Restart) {
		check.Result = api.Fail
		check.Title = "A " + situation.RestartName(run.Restart) + " is in progress."
		check.Fix = api.Fix{Text: "wait until it has ended, or cancel it"}
		return check
	}

	// The check passes if the recorded run has staged this very release, or is replaced by the upload.
	if whyPasses := whyRunIsNoObstacle(v, opt, rel); whyPasses != "" {
		check.Title = whyPasses
		return check
	}

	remedy, blocks := blockingRunRemedy(run, opt)
	if !blocks {
		return check // no run is in progress, and no upload competes with a staged archive
	}

	// The recorded run blocks the upgrade.
	check.Result = api.Fail
	check.Title, check.Fix.Text = explainBlockingRun(run, remedy)
	return check
}

// explainBlockingRun returns the title and the fix of a check that fails because of run. The fix is remedy, unless run
// is already being cancelled, so that the operator only has to wait.
func explainBlockingRun(run *runstate.Run, remedy string) (title, fix string) {
	if run.Wish == tracking.Cancel {
		refusal := refuseCancelling(run)
		return refusal.Message + ".", refusal.Remedy
	}
	return describeBlockingRun(run), remedy
}

// whyRunIsNoObstacle returns an explanation for the operator if the recorded run has already staged rel, or if the
// upload that opt describes replaces that run. Otherwise it returns "".
func whyRunIsNoObstacle(v *decide.View, opt api.CheckOptions, rel *archive.Release) string {
	run := &v.Run
	sameArchive := rel != nil && string(rel.Sums) == run.Archive.Sums
	isUpload := opt.Head != nil
	switch {
	case sameArchive && run.Status == tracking.Staged:
		return "it is already staged"
	case isUpload && v.Replaceable():
		return "no member is serving, so the upgrade to " + decide.Title(run.Archive) + " is cancelled for this one"
	case isUpload && replaces(opt.Replace, run):
		return decide.Title(run.Archive) + " is staged, and will be replaced"
	}
	return ""
}

// blockingRunRemedy reports whether the status of run blocks the request opt, and what the operator can do about that.
// A run or an upload in progress blocks every request, and a staged archive only the upload of another.
func blockingRunRemedy(run *runstate.Run, opt api.CheckOptions) (remedy string, blocks bool) {
	isUpload := opt.Head != nil
	switch {
	case run.Status == tracking.Working:
		return "wait until it has ended, or cancel it", true
	case isUpload && run.Status == tracking.Staged:
		return "start it, or remove it with unstage", true
	case run.Status == tracking.Staging:
		return "wait until it is staged, or remove it with unstage", true
	}
	return "", false
}

// describeBlockingRun returns a sentence about r and the operator who began it, for a request that r blocks.
func describeBlockingRun(r *runstate.Run) string {
	switch r.Status {
	case tracking.Staged:
		return decide.Title(r.Archive) + " is already staged" + decide.By(r.By) + "."
	case tracking.Staging:
		return decide.Title(r.Archive) + " is being staged" + decide.By(r.By) + "."
	}

	what := "An upgrade"
	if r.Kind == tracking.KindRollback {
		what = "A rollback"
	}
	return fmt.Sprintf("%s to %s is already running, started%s at %s.",
		what, decide.Title(r.Archive), decide.By(r.By), r.Started.UTC().Format("15:04 UTC"))
}
