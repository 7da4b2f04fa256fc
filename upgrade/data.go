package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/scan"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
)

// PrepareData is for package datacopy, whose Prepare calls it. Hosts do not.
func (s *Started) PrepareData(files *datafiles.Set) error {
	g := s.complete()
	j := g.Ledger.Now()
	if s.data = files; j.Guard != nil {
		excludeCompanions(files, s.Program.Path, j.Guard.Companions)
	}
	err := files.Prepare(datafiles.Start{
		Program: s.Program.Path, UpgradedFrom: s.UpgradedFrom, PutBackFrom: s.PutBackFrom,
		Run: j.Run, Rollback: j.Back && s.UpgradedFrom != "", Earlier: j.Run != "" && !j.KeepsCopies, Optional: j.CopyOptional,
		Beside: errors.Is(j.Broken, fs.ErrExist), AtWork: s.StillStarting,
	})
	switch {
	case s.UpgradedFrom == "":
	case errors.Is(err, datafiles.ErrNoCopy):
		return errors.Join(err, g.Withdraw("was not tried, through no fault of its own: "+err.Error(), true))
	case errors.Is(err, datafiles.ErrUnreadable):
		return errors.Join(err, g.Withdraw("refuses the data: "+err.Error(), false))
	}
	return err
}

// hostData is the part of the engine in the copies of the host's data. It is nil if the library
// keeps none, and its methods do nothing then.
type hostData struct {
	files   *datafiles.Set
	started *guard.Started

	mu      sync.Mutex
	scanned archive.Digest // the kept program that was looked into last
	earlier bool           // it has an earlier version of the library
}

func newHostData(c Config) *hostData {
	files := c.Started.data
	if files == nil {
		return nil
	}
	files.Exclude(c.StoreDir)
	excludeCompanions(files, c.Started.Program.Path, c.Companions)
	if record, ok := c.Tracking.(*tracking.File); ok {
		files.Exclude(record.Path())
	}
	if archives, ok := c.Archives.(*archive.Dir); ok {
		files.Exclude(archives.LocalPath())
	}
	return &hostData{files: files, started: c.Started.complete()}
}

func excludeCompanions(files *datafiles.Set, program string, names []string) {
	for _, name := range names {
		files.Exclude(filepath.Join(filepath.Dir(program), name))
	}
}

// replicated reports whether the data of the local member are a replica.
func replicated(v decide.View) bool {
	return slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return string(m.ID) == v.Self && m.Replicated })
}

// status says what has become of the data, and what is kept of them.
func (d *hostData) status() *api.StatusData {
	if d == nil {
		return nil
	}
	s := d.files.Status(d.started.Identity.Version)
	s.PreviousUnchecked = d.keptIsEarlier()
	return &s
}

// keptIsEarlier reports whether a program is kept that has an earlier version of the library.
func (d *hostData) keptIsEarlier() bool {
	w := d.started.Ledger.Now().Target()
	if w == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.scanned != w.Old {
		d.scanned, d.earlier = w.Old, !datafiles.KnownTo(d.started.Program.PreviousPath())
	}
	return d.earlier
}

// makeWay is called in the turn of this member, once the program at next is prepared. It returns
// what the transcript is to say.
func (d *hostData) makeWay(v decide.View, next string) (notes []string, err error) {
	if d == nil {
		return nil, nil
	}
	earlier, to := !datafiles.KnownTo(next), v.TargetVersion(v.Self)
	if err := errors.Join(d.files.Announce(replicated(v)), d.files.MakeWay(earlier)); err != nil {
		return nil, fmt.Errorf("see to the copies of the data: %w", err)
	}
	path, _ := d.files.CopyFor(to)
	switch {
	case v.Run.Kind != tracking.KindRollback:
	case v.Run.Rules.RestoreData:
		notes = append(notes, "the data will be put aside, and replaced by their copy "+path)
	case earlier:
		notes = append(notes, to+" has an earlier version of the library, and does not check the data at its start")
	}
	return notes, nil
}

// leave sees to the data in a rollback, right before the program is replaced. stop is what the
// host's Stop has returned. If the next program starts beside this one, the data are still open,
// and that one does the rest.
func (d *hostData) leave(v decide.View, overlaps bool, stop error) error {
	to := v.TargetVersion(v.Self)
	switch {
	case d == nil || v.Run.Kind != tracking.KindRollback:
		return nil
	case !v.Run.Rules.RestoreData && overlaps:
		return nil
	case !v.Run.Rules.RestoreData:
		if err := d.files.StillReadable(to); err != nil {
			return fmt.Errorf("%s cannot read the data: %w", to, err)
		}
		return nil
	case stop != nil:
		return fmt.Errorf("the data were not restored, since they may still be open: %w", stop)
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

// note adds to r what has become of the data, if this is the step with which the local member
// says that it has gone back.
func (d *hostData) note(v decide.View, r *tracking.Run) {
	was, is := v.Run.Turn(v.Self), r.Turn(v.Self)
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

// prune removes the copies of programs that are kept no more, once the run r has finished.
func (d *hostData) prune(r tracking.Run) error {
	if d == nil || r.Status != tracking.Finished {
		return nil
	}
	named, err := program.Versions(d.started.Program)
	j := d.started.Ledger.Now()
	if err != nil || !j.Idle() || j.Target() == nil {
		return err
	}
	kept := []string{j.Target().OldVersion}
	for _, p := range named {
		kept = append(kept, p.Name)
	}
	return d.files.Prune(kept)
}

// planned says what a run would do with the data. said is what the other members have said.
func (d *hostData) planned(p PlanReport, said map[string]PeerReport) []string {
	if d == nil {
		return []string{}
	}
	text := []string{fmt.Sprintf("%s is copied before %s opens it; the copy stays as long as %s is kept", d.files.Path, p.To, p.From)}
	if d.files.NoCopy {
		text[0] = d.files.Path + " is not copied"
	}
	const unchecked = "has an earlier version of the library, and does not check the data when a rollback starts it"
	if w := d.started.Ledger.Now().Target(); w != nil && d.keptIsEarlier() {
		text = append(text, w.OldVersion+", which is kept until this upgrade has finished, "+unchecked)
	}
	for _, step := range p.Steps {
		if r, answered := said[step.Member]; answered && r.Data == nil {
			text = append(text, r.Version+" on "+step.Member+" "+unchecked)
		}
	}
	return text
}

// mayRestore judges whether the local member can restore the copy for the version to.
func (d *hostData) mayRestore(v decide.View, to string, overlaps bool) *Refusal {
	s := d.status()
	if replicated(v) {
		s = &api.StatusData{Replicated: true}
	}
	if no := datafiles.Restorable(v.Self, s, to); no != nil {
		return no
	}
	if overlaps && s.PreviousUnchecked {
		return &Refusal{Kind: NotReady, Reason: "NoCopy", Member: v.Self,
			Message: v.Self + " hands over with its data open, and " + to + " has an earlier version of the library",
			Remedy:  "stop the server, and give this command on its machine: put-back --restore-data"}
	}
	return nil
}

// hasEarlierLibrary reports whether the program name in rel has an earlier version of the library.
func hasEarlierLibrary(ctx context.Context, rel archive.Verified, name string) bool {
	f, _, err := rel.Open(ctx, name)
	if err != nil {
		return false // another check says so
	}
	defer f.Close()
	known, err := scan.Contains(f, datafiles.Mark)
	return err == nil && !known
}
