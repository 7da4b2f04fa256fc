package upgradecmd

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

func installRelease(d *drill) { d.install("1.1.0") }

func irreversibleScenes() []adviceScene {
	during := func(d *drill) {
		d.inject(migrates, "", "1.1.0")
		beginUnready(d)
	}
	after := func(d *drill) { during(d); d.settle() }
	finished := func(d *drill) {
		d.inject(migrates, "", "1.1.0")
		d.install("1.1.0")
	}
	noRollback := func(d *drill) {
		before := d.document()
		if before.Rollback.To != "" || before.Run.BackTo != nil || slices.Contains(before.Actions, "rollback") {
			d.Errorf("the status offers a rollback: %+v, %v", before.Rollback, before.Actions)
		}
		if end := before.FinalState; end != nil && strings.Contains(*end, "retry") {
			d.Errorf("the record advises a retry: %s", *end)
		}
		d.refusal("rollback --now", reasons.DataNotReadable)
		if now := d.document(); now.Status != before.Status || situation.Cancelling(&now) {
			d.Errorf("the refused rollback has changed the run:\n%s", d.try("status").text())
		}
	}
	return []adviceScene{
		{name: "NoWayBack during the run", code: CodeWaiting, advice: "manual; status --watch; cancel",
			enter: during, verify: noRollback, watched: CodeFailed},
		{name: "NoWayBack during the run, standalone", on: standalone, code: CodeWaiting,
			advice: "manual; status --watch; cancel",
			enter:  during, verify: noRollback, watched: CodeFailed},
		{reason: reasons.DataNotReadable, name: "during the run", on: standalone, code: CodeWaiting, advice: "cancel",
			enter: during, refused: "rollback --now"},
		{reason: reasons.NoWayBack, code: CodeFailed,
			advice: "manual; rollback; FILE --skip-check server-ready; unstage",
			enter: func(d *drill) {
				beginUnready(d)
				corruptPrevious("m2", "")(d)
				d.settle()
			}},
		{name: "NoWayBack after the run", code: CodeFailed, advice: "manual; FILE --skip-check server-ready; unstage",
			enter: after, verify: noRollback},
		{name: "NoWayBack after the run, standalone", on: standalone, code: CodeFailed,
			advice: "manual; FILE --skip-check server-ready; unstage",
			enter:  after, verify: noRollback},
		{name: "NoWayBack and dismissed", code: CodeNeedsHands, advice: "manual; FILE --skip-check server-ready",
			enter: func(d *drill) { after(d); d.exits(CodeOK, "unstage") }, verify: noRollback},
		{name: "NoWayBack and finished", advice: "commit",
			enter: finished, verify: noRollback},
		{name: "NoWayBack and finished, standalone", on: standalone, advice: "commit",
			enter: finished, verify: noRollback},
	}
}

// corruptPrevious replaces the previous binary of a member. An empty content removes it.
func corruptPrevious(id, content string) func(*drill) {
	return func(d *drill) { d.machine(id).ReplaceFile(".kvd.previous", content) }
}

// cancelRollback cancels a rollback while its first member is on trial.
func cancelRollback(d *drill) {
	d.install("1.1.0")
	d.exits(CodeOK, "rollback --watch=false")
	d.reach(reasons.Soaking)
	d.exits(CodeOK, "cancel")
	d.settle()
}

// rollbackScenes are those of a rollback that has started.
func rollbackScenes() []adviceScene {
	despite := func(damage func(*drill)) func(*drill) {
		return func(d *drill) {
			d.install("1.1.0")
			d.cluster.Once(func(r runstate.Run) bool { return r.Kind == tracking.KindRollback }, func() { damage(d) })
			d.try("rollback")
			d.settle()
		}
	}
	return []adviceScene{
		{name: "cancelled rollback", advice: "rollback; rollback --to 1.1.0; FILE",
			enter: cancelRollback, verify: func(d *drill) {
				if got := d.document().Situation.Headline; got != "The rollback to 1.0.0 was cancelled" {
					d.Errorf("the headline is %q", got)
				}
				d.exits(CodeOK, "rollback --to 1.0.0")
				d.finishesOn("1.0.0")
			}},
		{name: "cancelled rollback of a fleet", on: fleetOfThree, advice: "rollback; rollback --to 1.1.0; FILE",
			enter: cancelRollback},
		{name: "dismissed rollback", advice: "rollback; rollback --to 1.1.0; FILE",
			enter: func(d *drill) {
				despite(func(d *drill) { d.inject(failsRestart, "m3", "") })(d)
				d.clearFaults()
				d.exits(CodeOK, "unstage")
			}},
		{name: "alarm after the rollback of a release that reached one member", code: CodeAlarm, advice: "FILE; manual",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.reach(reasons.Soaking)
				d.exits(CodeOK, "rollback --now --watch")
				d.crash("m2", 2)
			},
			verify: func(d *drill) {
				if rollback := d.document().Rollback; rollback.LastGood != "" || !slices.Contains(rollback.Incomplete, "1.1.0") {
					d.Errorf("only m2 has had 1.1.0, and the status says %+v", rollback)
				}
			}},
		{name: "failed retry of a binary that was rolled back", code: CodeFailed,
			advice: "manual; retry --skip-check failed-before; unstage",
			enter: func(d *drill) {
				failTrial("m2")(d)
				d.clearFaults()
				d.inject(failsRestart, "m2", "")
				d.exits(CodeFailed, "retry --skip-check failed-before --watch")
			}},
		{name: "dismissed rollback whose target has failed", on: standalone, advice: "rollback --skip-check failed-before",
			enter: func(d *drill) {
				despite(func(d *drill) { d.inject(failsReady, "", "1.0.0") })(d)
				d.clearFaults()
				d.exits(CodeOK, "unstage")
			}},
		{name: "rolled back", advice: "commit",
			enter: despite(func(*drill) {})},
		{reason: reasons.NoPrevious, code: CodeFailed, advice: "FILE; retry --forget m3; unstage",
			enter: despite(corruptPrevious("m3", ""))},
		{reason: reasons.PreviousIsRunning, code: CodeFailed, advice: "FILE; retry --forget m3; unstage",
			enter: despite(corruptPrevious("m3", enginetest.Script("1.1.0")))},
		{reason: reasons.PreviousChanged, code: CodeFailed, advice: "manual; FILE; retry --forget m3; unstage",
			enter: despite(corruptPrevious("m3", enginetest.Script("0.9.0")))},
		{reason: reasons.DataNotReadable, code: CodeFailed, advice: "FILE; unstage",
			enter: despite(func(d *drill) { d.inject(failsRead, "m3", "1.1.0") })},
		{reason: reasons.RestartFailed, name: "in a rollback", code: CodeFailed, advice: "manual; retry; unstage",
			enter: despite(func(d *drill) { d.inject(failsRestart, "m3", "") })},
		{name: "previous version is not ready", code: CodeFailed,
			advice: "rollback --to 1.1.0; FILE; retry --skip-check failed-before; unstage",
			enter: func(d *drill) {
				despite(func(d *drill) { d.inject(failsReady, "m3", "1.0.0") })(d)
				d.clearFaults()
			}},
	}
}

func refusalScenes() []adviceScene {
	upgraded := func(then func(*drill)) func(*drill) {
		return func(d *drill) { d.install("1.1.0"); then(d) }
	}
	soaking := func(d *drill) { d.begin("1.1.0"); d.reach(reasons.Soaking) }
	return []adviceScene{
		{reason: reasons.NoPrevious, name: "refused", refused: "rollback", advice: "rollback --to 1.0.0 --forget m3",
			enter: upgraded(corruptPrevious("m3", ""))},
		{reason: reasons.PreviousChanged, name: "refused for a second member", refused: "rollback --forget m3",
			advice: "rollback --to 1.0.0 --forget m2 --forget m3",
			verify: func(d *drill) {
				if text := d.try("rollback --forget m3").text(); !strings.Contains(text, "--to 1.0.0 --forget m2 --forget m3") {
					d.Errorf("the refusal drops the excluded member:\n%s", text)
				}
			},
			enter: upgraded(func(d *drill) {
				corruptPrevious("m2", enginetest.Script("0.9.0"))(d)
				corruptPrevious("m3", enginetest.Script("0.9.0"))(d)
			})},
		{reason: reasons.NoPrevious, name: "refused, standalone", on: standalone, refused: "rollback", advice: "FILE",
			enter: upgraded(corruptPrevious("m1", ""))},
		{reason: reasons.PreviousChanged, name: "refused", refused: "rollback",
			advice: "rollback --to 1.0.0 --forget m3",
			enter:  upgraded(corruptPrevious("m3", enginetest.Script("0.9.0")))},
		{reason: reasons.PreviousIsRunning, name: "refused", refused: "rollback",
			advice: "rollback --to 1.0.0 --forget m1",
			enter:  upgraded(corruptPrevious("m1", enginetest.Script("1.1.0")))},
		{reason: reasons.Committed, on: clusterOfTwo, refused: "rollback --allow-outage",
			advice: "FILE --allow-outage",
			enter: func(d *drill) {
				d.install("1.1.0", "--allow-outage")
				d.exits(CodeOK, "commit")
			}},
		{reason: reasons.DataNotReadable, name: "refused", on: standalone, refused: "rollback", code: CodeUnavailable,
			advice: "FILE --skip-check server-ready",
			enter: upgraded(func(d *drill) {
				d.inject(failsRead, "", "1.1.0")
				d.inject(failsReady, "", "1.1.0")
			})},
		{reason: reasons.RunInProgress, name: "rollback", refused: "rollback", code: CodeWaiting,
			advice: "rollback --now",
			enter:  soaking},
		{reason: reasons.RunInProgress, name: "stage", refused: "stage FILE", code: CodeWaiting,
			advice: "status --watch",
			enter:  soaking},
		{reason: reasons.NotFinished, refused: "commit", code: CodeFailed, advice: "status",
			enter: failTrial("m3")},
		{reason: reasons.NotFailed, on: standalone, refused: "retry", code: CodeStaged, advice: "status",
			enter: stageRelease},
	}
}
