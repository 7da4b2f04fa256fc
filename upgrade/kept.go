package upgrade

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
	"github.com/leaderlast/leaderlast/upgrade/internal/swap"
)

// A swap keeps one program: what it has displaced, which a trial may have to put back.
// A rollback goes to the last version that ran on all members, and that may be another
// one. So both programs of a machine get names of their own before a run touches it,
// and once the run has ended the right one becomes the previous program again.

// keptFiles calls f while nobody else changes the files beside the program, unless a turn
// has begun meanwhile: what that has prepared is not touched.
func (o *Orchestrator) keptFiles(f func(e *swap.Executable) error) error {
	o.fileLock <- struct{}{}
	defer func() { <-o.fileLock }()
	o.started.Files.Hold(context.Background())
	defer o.started.Files.Release()
	if !o.journal().Idle() {
		return nil
	}
	return f(o.beside())
}

// beside are the files of the program and its companions, whoever replaces them.
func (o *Orchestrator) beside() *swap.Executable {
	return &swap.Executable{Program: o.started.Program, Companions: o.c.Companions, Copier: o.c.Capabilities}
}

// keepBoth is called when the run was looked at here, and this member has its turn
// before it. What cannot be kept is told, and no reason not to go on: there is one way
// back less.
func (o *Orchestrator) keepBoth(ctx context.Context, v decide.View) {
	j := o.journal()
	if !j.Idle() || o.started.Program.Path == "" {
		return
	}
	runs := archive.Digest(v.Local.Program)
	err := o.keptFiles(func(e *swap.Executable) error {
		var errs []error
		switch w := j.Target(); {
		case w == nil || w.New != runs:
		case w.Shut: // nor can anything older read the data
			errs = append(errs, swap.DropVersions(e, func(program.Version) bool { return false }))
		default:
			errs = append(errs, swap.KeepVersion(e, ctx, program.VersionOf(w.OldVersion, w.Old), true))
		}
		if now, err := (durable.OS{}).Lstat(o.started.Program.Path); err == nil && now.Same(program.Info(o.started.Program)) {
			errs = append(errs, swap.KeepVersion(e, ctx, program.VersionOf(v.Local.Version, runs), false))
		}
		return errors.Join(errs...)
	})
	// Where a helper puts programs in place nobody else may: then one is kept, the previous.
	if err != nil && !(o.own != nil && errors.Is(err, fs.ErrPermission)) {
		o.c.Logger.Warn("keep the programs that a rollback may go to", "error", err)
	}
}

// keeps are the versions that have names of their own beside the program.
func (o *Orchestrator) keeps() []string {
	if o.started.Program.Path == "" {
		return nil
	}
	all, err := program.Versions(o.started.Program)
	if err != nil {
		o.c.Logger.Warn("see which programs are kept", "error", err)
	}
	var names []string
	for _, v := range all {
		names = append(names, v.Name)
	}
	return names
}

// arrange makes the program that a rollback goes to the previous one, once the run r has
// ended, and removes those that none can go to any more.
func (o *Orchestrator) arrange(ctx context.Context, r tracking.Run) error {
	if r.Status == tracking.Working || !o.journal().Idle() {
		return nil
	}
	all, err := program.Versions(o.started.Program)
	if err != nil || len(all) == 0 {
		return err
	}
	runs := o.started.Identity.Version
	if back := decide.Before(r.Ran, runs); back != "" {
		if err := o.recall(ctx, back); err != nil {
			return err
		}
	}
	last := ""
	if n := len(r.Ran); n > 0 {
		last = r.Ran[n-1]
	}
	return o.keptFiles(func(e *swap.Executable) error {
		return swap.DropVersions(e, func(v program.Version) bool {
			return last == "" || last != runs && slices.Contains(r.Ran, v.Name)
		})
	})
}

// recall makes the program of version the previous one, if it is kept under a name of
// its own.
func (o *Orchestrator) recall(ctx context.Context, version string) error {
	digest, err := o.started.Program.Digest(ctx)
	if err != nil {
		return err
	}
	all, err := program.Versions(o.started.Program)
	i := slices.IndexFunc(all, func(v program.Version) bool { return v.Name == version && !v.Is(digest) })
	if err != nil || i < 0 {
		return err
	}
	w := o.journal().Target()
	if w != nil && w.New != digest {
		w = nil
	}
	if w != nil && w.OldVersion == version && !all[i].Is(w.Old) {
		return nil // another build of that version
	}
	return o.keptFiles(func(e *swap.Executable) error {
		d, err := swap.DigestOfVersion(e, ctx, all[i])
		if err != nil {
			return err
		}
		way := journal.RollbackTarget{Old: d, New: digest, OldVersion: version, NewVersion: o.started.Identity.Version}
		if w != nil && w.Old == d { // it was there, or a call was interrupted
			return swap.RecallVersion(e, ctx, all[i])
		}
		if w != nil {
			way.Run, way.Shut = w.Run, w.Shut
			if err := swap.KeepVersion(e, ctx, program.VersionOf(w.OldVersion, w.Old), true); err != nil {
				return err
			}
		}
		// The journal first: a call that was interrupted then finds the file where it
		// was, and goes on.
		if err := o.journalize(func(j *journal.Journal) { *j = j.Keeping(&way) }); err != nil {
			return err
		}
		return swap.RecallVersion(e, ctx, all[i])
	})
}

// adopt makes the way back to version start from the program that runs, where that was put in
// place by hand: the journal still names the program that it replaced.
func (o *Orchestrator) adopt(v decide.View, version string) error {
	w := o.journal().Target()
	if w == nil || w.OldVersion != version || string(w.New) == v.Local.Program {
		return nil
	}
	way := *w
	way.New, way.NewVersion = archive.Digest(v.Local.Program), v.Local.Version
	return o.keptFiles(func(*swap.Executable) error {
		return o.journalize(func(j *journal.Journal) { *j = j.Keeping(&way) })
	})
}
