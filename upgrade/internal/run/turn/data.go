package turn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Data manages the pre-upgrade copies of the application's data during turns. A nil *Data means that the library keeps
// no copies, and its methods then do nothing.
type Data struct {
	files   *datafiles.Set
	started *guard.Started
}

// NewData returns the Data of files; nil if that is nil.
func NewData(files *datafiles.Set, started *guard.Started) *Data {
	if files == nil {
		return nil
	}
	return &Data{files: files, started: started}
}

// replicated reports whether the cluster replicates this member's application data. A rollback never restores a local
// copy of such data.
func replicated(v *decide.View) bool {
	return slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return string(m.ID) == v.Self && m.Replicated })
}

// Status returns the state of the application's data and its copies, or nil if d is nil.
func (d *Data) Status() *api.StatusData {
	if d == nil {
		return nil
	}
	s := d.files.Status(d.started.Identity.Version)
	s.PreviousUnchecked = d.previousHasOlderLibrary()
	return &s
}

// Copies reports whether the application's data are backed up before a new binary opens them, so that a rollback can
// restore them.
func (d *Data) Copies() bool { return d != nil && !d.files.NoCopy }

// previousHasOlderLibrary reports whether there is a previous binary whose library version is too old to check or
// restore the data at startup.
func (d *Data) previousHasOlderLibrary() bool {
	target := d.started.Journal.Now().Target()
	if target == nil {
		return false
	}
	previous := d.started.Binary(d.started.Program.PreviousPath(), target.Old)
	supported, _ := previous.Supports(features.DataCopies)
	return !supported
}

// prepareCopies makes way for a fresh backup of the application's data, and records where the data are, before the
// binary next is installed. For a rollback, it returns notes for the run's event log on what will happen to
// the data.
func (d *Data) prepareCopies(v *decide.View, next features.Binary) (notes []string, err error) {
	if d == nil {
		return nil, nil
	}
	managesCopies, _ := next.Supports(features.DataCopies)
	olderLibrary := !managesCopies
	to := v.TargetVersion(v.Self)
	if err := errors.Join(d.files.Announce(replicated(v)), d.files.BeginTurn(olderLibrary)); err != nil {
		return nil, fmt.Errorf("maintain the copies of the data: %w", err)
	}
	path, _ := d.files.CopyFor(to)
	switch {
	case v.Run.Kind != tracking.KindRollback:
	case v.Run.Rules.RestoreData:
		notes = append(notes, "the data will be moved aside, and restored from the copy "+path)
	case olderLibrary:
		notes = append(notes, to+" has an earlier version of the library, and does not check the data at its start")
	}
	return notes, nil
}

// beforeInstall checks or restores the data in a rollback, just before the binary is renamed into place. stopErr is the
// result of the application's Stop hook. If overlaps is set, the next process starts while this one still has the data
// open, so that process completes the work.
func (d *Data) beforeInstall(ctx context.Context, v *decide.View, overlaps bool, stopErr error, limit time.Duration) error {
	to := v.TargetVersion(v.Self)
	switch {
	case d == nil, v.Run.Kind != tracking.KindRollback, !v.Run.Rules.RestoreData && overlaps:
		return nil
	case !v.Run.Rules.RestoreData:
		err := d.files.ReadableAfterStop(ctx, to, limit)
		if errors.Is(err, cutoff.ErrAbandoned) {
			return fmt.Errorf("check the format of the data: %w; repeat the rollback", err)
		}
		if err != nil {
			return fmt.Errorf("%s cannot read the data: %w", to, err)
		}
		return nil
	case stopErr != nil:
		return fmt.Errorf("the data were not restored, since they may still be open: %w", stopErr)
	}
	err := d.files.PlanRestore(v.Local.Version, to)
	if err == nil && !overlaps {
		err = d.files.Restore()
	}
	if err != nil {
		return fmt.Errorf("restore the data: %w", err)
	}
	return nil
}

// addOutcome adds to r, the next state of v.Run, what a rollback did with this member's data. It acts only in the step
// in which the member reports that it has rolled back.
func (d *Data) addOutcome(v *decide.View, r *tracking.Run) {
	was := v.Run.Turn(v.Self)
	is := r.Turn(v.Self)
	if d == nil || was == nil || is == nil || was.State == is.State || r.ID != v.Run.ID {
		return
	}
	if is.State != tracking.TurnFailed && (is.State != tracking.Rejoining || r.Kind != tracking.KindRollback) {
		return
	}
	if s := d.files.Status(v.Local.Version); s.Outcome != "" && was.State != tracking.Granted && was.State != tracking.Claimed {
		r.NoteData(tracking.DataOutcome{Member: v.Self, Outcome: s.Outcome, Text: s.Text, Rest: s.Rest})
		r.Add(v.Now, v.Self, "member.data", s.Text)
	}
}

// prune deletes the backups of the application's data whose binaries are no longer kept for a rollback, once the run r
// has finished.
func (d *Data) prune(r *tracking.Run) error {
	if d == nil || r.Status != tracking.Finished {
		return nil
	}
	named, err := binfile.Versions(d.started.Program)
	j := d.started.Journal.Now()
	if err != nil || !j.Idle() || j.Target() == nil {
		return err
	}
	kept := []string{j.Target().OldVersion}
	for _, p := range named {
		kept = append(kept, p.Name)
	}
	return d.files.Prune(kept)
}

// Describe returns the lines of the plan p that explain what the run would do with the data. answers are the reports of
// the other members.
func (d *Data) Describe(p *api.PlanReport, answers map[string]api.PeerReport) []string {
	if d == nil {
		return []string{}
	}
	text := []string{fmt.Sprintf("%s is copied before %s opens it; the copy stays as long as %s is kept", d.files.Path, p.To, p.From)}
	if d.files.NoCopy {
		text[0] = d.files.Path + " is not copied"
	}
	const unchecked = "has an earlier version of the library, and does not check the data when a rollback starts it"
	if target := d.started.Journal.Now().Target(); target != nil && d.previousHasOlderLibrary() {
		text = append(text, target.OldVersion+", which is kept until this upgrade has finished, "+unchecked)
	}
	for _, step := range p.Steps {
		if r, answered := answers[step.Member]; answered && r.Data == nil {
			text = append(text, r.Version+" on "+step.Member+" "+unchecked)
		}
	}
	return text
}

// mayRestore returns a refusal unless a rollback to the version to can restore this member's pre-upgrade copy of the
// data. overlaps means that this process keeps the data open while the next one starts. That process must then restore
// them, which older library versions cannot do.
func (d *Data) mayRestore(v *decide.View, to string, overlaps bool) *api.Refusal {
	s := d.Status()
	if replicated(v) {
		s = &api.StatusData{Replicated: true}
	}
	if no := datafiles.Restorable(v.Self, s, to); no != nil {
		return no
	}
	if overlaps && s.PreviousUnchecked {
		return &api.Refusal{Kind: api.NotReady, Reason: reasons.NoCopy, Member: v.Self,
			Message: v.Self + " hands over with its data open, and " + to + " has an earlier version of the library",
			Remedy:  "stop the server, and run this command on its machine: put-back --restore-data"}
	}
	return nil
}
