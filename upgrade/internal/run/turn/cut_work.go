package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const restartTimeout = 2 * time.Minute // longer than restart.Command waits

// prepareRollbackData checks or restores the application's data just before a rollback target is installed (see
// Data.beforeInstall). A check that hangs fails the rollback after RestartLease. A restore has no time limit.
func (t *Turn) prepareRollbackData(ctx context.Context, v decide.View, progress restartProgress, stopErr error) error {
	restoresLater := t.c.App.DefersFirst() && v.Run.Rules.RestoreData // the deferred calls may still write the data
	stillOpen := t.c.App.Restart.Overlaps || restoresLater || progress.checksFormatLater
	return t.Data.beforeInstall(ctx, &v, stillOpen, stopErr, t.c.RestartLease)
}

// forceRestart starts the installed rollback target by exec. It is the fallback if the restart method has not stopped
// this process in time.
func (t *Turn) forceRestart() {
	t.Log.Warn("the restart method has not stopped this process, restarting by exec", "after", restartTimeout)
	t.Log.Error("cannot start the rollback target; restart the server", "error", t.Started.StartOver())
}

// announceCut writes to the run's transcript which requests outlasted the drain and will be aborted. The next process
// cannot always do so, because not every restart method passes the counts on.
func (t *Turn) announceCut(ctx context.Context, v *decide.View) {
	if text := t.currentRequest().overdue; text != "" {
		t.addLine(ctx, *v, decide.LineCut, text)
	}
}

// ReportCuts moves the notes about work that the last restart aborted from the journal to the run's transcript. The
// loop calls it before each step, so the lines precede the end of the turn.
func (t *Turn) ReportCuts(ctx context.Context) {
	text := t.c.App.TakeCut()
	if t.journal().Run != "" {
		t.Started.Journal.NoteCut(text)
	}
	for _, c := range t.journal().Cuts {
		if !t.addCut(ctx, c) {
			return
		}
		t.noteInJournal(func(j *journal.Journal) { j.Cuts = j.Cuts[min(1, len(j.Cuts)):] })
	}
}

// addCut adds aborted work to the transcript of its run, and reports whether it succeeded.
func (t *Turn) addCut(ctx context.Context, cut journal.Cut) bool {
	v := &decide.View{Run: runstate.Run{ID: cut.Run}}
	return t.addLineAndEdit(ctx, v, decide.LineCut, cut.Text, func(run *runstate.Run) {
		if cut.Jobs {
			run.MarkCutJobs()
		}
	})
}
