package turn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A DataConfig describes the application's data and hooks.
type DataConfig struct {
	Files       *datafiles.Set // what the application has named in package datacopy; may be nil
	HasReadable bool           // the application has a Readable hook of its own
	Replicated  func(context.Context) bool
	Log         Logger
}

// Data manages the pre-upgrade copies of the application's data during turns: of the files that the application has
// named, and of the databases that the library detects. The methods of a nil *Data do nothing.
type Data struct {
	c       DataConfig
	files   *datafiles.Set // c.Files
	started *guard.Started
	finder  datafiles.Finder

	mu   sync.Mutex
	sets []*datafiles.Set // of detected databases
}

// NewData returns the Data of the process started.
func NewData(started *guard.Started, c DataConfig) *Data {
	d := &Data{c: c, files: c.Files, started: started}
	for _, set := range d.detected() {
		set.NoteTrial(started.UpgradedFrom)
	}

	// The application has just opened its database, and may close the connection once it is idle.
	d.scan()
	return d
}

// group returns all data of which the library keeps copies.
func (d *Data) group() datafiles.Group {
	if d == nil {
		return nil
	}
	return datafiles.NewGroup(d.files, d.detected())
}

// named reports whether the application has named its data in package datacopy.
func (d *Data) named() bool { return d != nil && d.files != nil }

// ReplicatedIn returns a function that reports whether c replicates this member's data. In doubt, it does.
func ReplicatedIn(c cluster.Membership) func(context.Context) bool {
	return func(ctx context.Context) bool {
		members, err := c.Members(ctx)
		return err != nil || replicated(&decide.View{Self: string(c.Self()), Members: members})
	}
}

// replicated reports whether the cluster replicates this member's application data. A rollback never restores a local
// copy of such data.
func replicated(v *decide.View) bool {
	return slices.ContainsFunc(v.Members, func(m cluster.Member) bool {
		return string(m.ID) == v.Self && m.Replicated
	})
}

// Status returns the state of the application's data and its copies, or nil if the library keeps no copies.
func (d *Data) Status() *api.StatusData {
	group := d.group()
	if len(group) == 0 {
		return nil
	}
	status := group.Status(d.started.Identity.Version)
	return &status
}

// Copies reports whether the application's data are backed up before a new binary opens them, so that a rollback can
// restore them.
func (d *Data) Copies() bool { return d.named() && !d.files.NoCopy }

// prepareCopies makes way for a fresh backup of the application's data, and records where the data are. For a rollback,
// it returns notes for the run's event log on what will happen to the data.
func (d *Data) prepareCopies(v *decide.View) (notes []string, err error) {
	group := d.group()
	if len(group) == 0 {
		return nil, nil
	}

	err = group.Each(func(set *datafiles.Set) error {
		return errors.Join(set.Announce(replicated(v)), set.BeginTurn())
	})
	if err != nil {
		return nil, fmt.Errorf("maintain the copies of the data: %w", err)
	}
	if v.Run.Kind != tracking.KindRollback || !v.Run.Rules.RestoreData {
		return nil, nil
	}

	to := v.TargetVersion(v.Self)
	for _, set := range group.With(to) {
		path, _ := set.CopyFor(to)
		notes = append(notes, "the data will be moved aside, and restored from the copy "+path)
	}
	return notes, nil
}

// beforeInstall checks or restores the data in a rollback, just before the binary is renamed into place. stopErr is the
// result of the application's Stop hook. If stillOpen is set, the work is completed later: after the deferred calls of
// main, or by the next process in a hand-over.
func (d *Data) beforeInstall(ctx context.Context, v *decide.View, stillOpen bool, stopErr error,
	limit time.Duration) error {
	if len(d.group()) == 0 || v.Run.Kind != tracking.KindRollback {
		return nil
	}
	if v.Run.Rules.RestoreData {
		return d.restoreCopy(v, stillOpen, stopErr)
	}
	if stillOpen || !d.named() { // the next process checks the data in any case
		return nil
	}
	return d.checkFormat(ctx, v, limit)
}

// formatUnanswered reports whether the application's Format hook has not answered for the open data, as happens if it
// waits for the server's own lock.
func (d *Data) formatUnanswered() bool {
	return d.named() && d.files.ComparesFormats() && !d.files.Compared()
}

// checkFormat returns an error unless the target of the rollback in v can read the format of the named data, which
// should be closed by now. The Format hook may take as long as limit.
func (d *Data) checkFormat(ctx context.Context, v *decide.View, limit time.Duration) error {
	to := v.TargetVersion(v.Self)
	err := d.files.ReadableAfterStop(ctx, to, limit)
	if errors.Is(err, cutoff.ErrAbandoned) {
		return fmt.Errorf("check the format of the data: %w; repeat the rollback, "+
			"or use put-back if the hook waits for data that the server never closes", err)
	}
	if err != nil {
		return fmt.Errorf("%s cannot read the data: %w", to, err)
	}
	return nil
}

// restoreCopy replaces the data with the copy for the target of the rollback in v. stopErr is the result of the
// application's Stop hook. If overlaps is set, the data are still in use, and it only plans the restore.
func (d *Data) restoreCopy(v *decide.View, overlaps bool, stopErr error) error {
	if stopErr != nil {
		return fmt.Errorf("the data were not restored, since they may still be open: %w", stopErr)
	}

	group := d.group()
	if overlaps {
		group = append(group, d.knownOnlyByPath()...)
	}
	if err := group.PlanRestore(v.Local.Version, v.TargetVersion(v.Self)); err != nil {
		return fmt.Errorf("restore the data: %w", err)
	}

	if overlaps {
		return nil
	}
	return d.completeRestore(v)
}

// completeRestore carries out the restore that the run of v has planned, if any, because its target may lack the
// setting for these data. A detected database is left to the next process, since the application may never close it.
func (d *Data) completeRestore(v *decide.View) error {
	if !v.Run.Rules.RestoreData || !d.named() {
		return nil
	}
	if err := d.files.Restore(); err != nil {
		return fmt.Errorf("restore the data: %w", err)
	}
	return nil
}

// addOutcome adds to next, the next state of v.Run, what a rollback did with this member's data. It acts only in the
// step in which the member reports that it has rolled back.
func (d *Data) addOutcome(v *decide.View, next *runstate.Run) {
	if !stepReportsRollback(v, next) {
		return
	}

	outcome := d.outcome(v)
	stateBefore := v.Run.Turn(v.Self).State
	neverPrepared := stateBefore == tracking.Granted || stateBefore == tracking.Claimed
	if outcome.Outcome == "" || neverPrepared {
		return
	}
	next.NoteData(outcome)
	next.Add(v.Now, v.Self, "member.data", outcome.Text)
}

// outcome returns what the rollback to the running binary did with this member's data. It is zero if there was none.
func (d *Data) outcome(v *decide.View) tracking.DataOutcome {
	status := d.Status()
	if status == nil || status.Outcome == "" {
		return tracking.DataOutcome{}
	}

	wasReplaced := func(set *datafiles.Set) bool { return set.Status(v.Local.Version).Outcome == tracking.DataReplaced }
	return tracking.DataOutcome{
		Member:   v.Self,
		Outcome:  status.Outcome,
		Text:     status.Text,
		Rest:     status.Rest,
		SetAside: slices.ContainsFunc(d.group(), wasReplaced),
	}
}

// stepReportsRollback reports whether the step from v.Run to next is the one in which this member would report a
// rollback. A local rollback fails its turn. In a requested rollback, it rejoins with the previous binary.
func stepReportsRollback(v *decide.View, next *runstate.Run) bool {
	if next.ID != v.Run.ID {
		return false
	}
	before := v.Run.Turn(v.Self)
	after := next.Turn(v.Self)
	if before == nil || after == nil || before.State == after.State {
		return false
	}

	rolledBackOnRequest := after.State == tracking.Rejoining && next.Kind == tracking.KindRollback
	return after.State == tracking.TurnFailed || rolledBackOnRequest
}

// prune deletes the backups of the application's data whose binaries are no longer kept for a rollback, once run has
// finished.
func (d *Data) prune(run *runstate.Run) error {
	group := d.group()
	if len(group) == 0 || run.Status != tracking.Finished {
		return nil
	}

	olderVersions, err := binfile.Versions(d.started.Program)
	if err != nil {
		return err
	}
	saved := d.started.Journal.Now()
	target := saved.Target()
	if !saved.Idle() || target == nil {
		// During a turn or trial, or without a rollback target, it is not known which backups are still needed.
		return nil
	}

	keptVersions := []string{target.OldVersion}
	for _, version := range olderVersions {
		keptVersions = append(keptVersions, version.Name)
	}
	return group.Each(func(set *datafiles.Set) error { return set.Prune(keptVersions) })
}

// Describe returns the lines of the plan p that explain what the run would do with the data.
func (d *Data) Describe(ctx context.Context, p *api.PlanReport) []string {
	lines := []string{}
	for _, set := range d.toCopy(d.unchecked(ctx)) {
		if set.NoCopy {
			lines = append(lines, set.Path+" is not copied")
			continue
		}
		lines = append(lines, fmt.Sprintf("%s is copied before %s opens it; the copy stays as long as %s is kept",
			set.Path, p.To, p.From))
	}
	return lines
}

// mayRestore returns a refusal unless a rollback to the version to can restore this member's pre-upgrade copy of the
// data.
func (d *Data) mayRestore(v *decide.View, to string) *api.Refusal {
	status := d.Status()
	if replicated(v) {
		status = &api.StatusData{Replicated: true}
	}
	return datafiles.Restorable(v.Self, status, to)
}
