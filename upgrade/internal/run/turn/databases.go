package turn

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// This file handles SQLite and bbolt databases for which the application has no hook. The library finds them among the
// open files, and lists them in the journal. The next start then copies or restores them on the first line of main.

// WaiveIfAutomatic returns skip, with the checks that only an operator's upgrade has to pass unless by is an operator.
func WaiveIfAutomatic(by string, skip []string) []string {
	if by != decide.ByPolicy {
		return skip
	}
	return decide.Union(skip, []string{precheck.DataHook})
}

// scan looks for open databases. A process that only simulates a server has none of its own.
func (d *Data) scan() {
	if d != nil && d.started.Booted && !d.c.HasReadable {
		d.finder.Scan()
	}
}

// refresh is like scan, for callers that poll.
func (d *Data) refresh() {
	if d != nil && d.started.Booted && !d.c.HasReadable {
		d.finder.Refresh()
	}
}

// hasReadable reports whether the application has a Readable hook of its own.
func (d *Data) hasReadable() bool { return d != nil && d.c.HasReadable }

// unchecked returns the databases found so far for which the running binary has no hook.
func (d *Data) unchecked(ctx context.Context) []string {
	if d == nil {
		return nil
	}

	// Only a file that resembles a raft store makes it necessary to ask the cluster.
	found := d.finder.Databases(false)
	if inCluster := d.finder.Databases(true); len(inCluster) < len(found) && d.c.Replicated(ctx) {
		found = inCluster
	}

	if d.files == nil || !d.files.CanCheck() {
		return found
	}
	return slices.DeleteFunc(found, d.files.Covers)
}

// LacksHook reports whether the running binary has a database for which it has no hook.
func (d *Data) LacksHook(ctx context.Context) bool { return len(d.unchecked(ctx)) > 0 }

// uncopied returns those of paths that the application does not copy itself.
func (d *Data) uncopied(paths []string) []string {
	if d.files == nil {
		return paths
	}
	return slices.DeleteFunc(slices.Clone(paths), d.files.Covers)
}

// unvouched returns the names of the databases that version would open after a rollback, although no hook could tell
// whether it can read them. It returns "" if there are none.
func (d *Data) unvouched(ctx context.Context, version string) string {
	if d == nil || d.hasReadable() {
		return ""
	}
	paths := d.unchecked(ctx)

	// The Check of the running binary is of no use to a version that lacks it.
	if listed := d.started.Journal.Now().Databases; listed.Concerns(version) {
		paths = append(paths, d.uncopied(listed.Files())...)
		if d.files != nil && !d.files.ComparesFormats() {
			paths = append(paths, d.files.Path)
		}
	}

	var names []string
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " and ")
}

// listDatabases returns the journal's entry for a turn that begins in v.
func (d *Data) listDatabases(ctx context.Context, v *decide.View) journal.Databases {
	if d == nil {
		return journal.Databases{}
	}
	listed := d.started.Journal.Now().Databases

	d.scan()
	if paths := d.unchecked(ctx); len(paths) > 0 {
		listed.NoteUnchecked(v.Local.Version, d.uncopied(paths))
	} else if v.Run.Kind != tracking.KindRollback { // the target of a rollback may have the same version, and no hook
		listed.NoteChecked(v.Local.Version)
	}

	if len(listed.Paths) > 0 {
		listed.Replicated = replicated(v)
		listed.ArgsSum = journal.SumArgs(d.started.Start.Args)
	}
	return listed
}

// detected returns the Sets of the databases that the journal lists.
func (d *Data) detected() []*datafiles.Set {
	listed := d.started.Journal.Now().Databases

	d.mu.Lock()
	defer d.mu.Unlock()
	var sets []*datafiles.Set
	for _, path := range listed.Files() {
		known := slices.IndexFunc(d.sets, func(set *datafiles.Set) bool { return set.Path == path })
		if known < 0 {
			known = len(d.sets)
			d.sets = append(d.sets, d.newSet(path, listed.Replicated))
		}
		sets = append(sets, d.sets[known])
	}
	return sets
}

// knownOnlyByPath returns the detected databases inside the directory that this binary names as its data. An earlier
// version without that setting can restore only these, and not the directory.
func (d *Data) knownOnlyByPath() datafiles.Group {
	return slices.DeleteFunc(d.detected(), func(set *datafiles.Set) bool {
		return !d.named() || !d.files.Contains(set.Path)
	})
}

// newSet returns the Set for the detected database at path.
func (d *Data) newSet(path string, replicated bool) *datafiles.Set {
	config := datafiles.Config{Path: path, Version: d.started.Identity.Version, Logger: d.c.Log}
	return datafiles.Detected(config, d.started.Program.Path, replicated)
}

// toCopy returns the data that the next upgrade would copy. unchecked are the databases without a hook.
func (d *Data) toCopy(unchecked []string) datafiles.Group {
	if d == nil {
		return nil
	}
	var sets []*datafiles.Set
	for _, path := range unchecked {
		sets = append(sets, d.newSet(path, false))
	}
	return datafiles.NewGroup(d.files, sets)
}

// confirmed cleans up the copies of the detected databases after a trial. Package datacopy does that for other data.
func (d *Data) confirmed() {
	for _, set := range d.group() {
		if set != d.files {
			set.Confirmed()
		}
	}
}

// forgetDatabases deletes the copies of the detected databases, and those that were set aside, at a commit.
func (d *Data) forgetDatabases() error {
	if d == nil {
		return nil
	}
	return datafiles.Group(d.detected()).Each((*datafiles.Set).Forget)
}

// errSharedDatabase is the reason why a turn restarts by exec instead of a hand-over.
var errSharedDatabase = errors.New("no hook vouches for the database, which two versions would share in a hand-over")

// needsExclusiveDatabases reports whether the turn in saved copies or restores a database without a hook. A hand-over
// could not do that, and would leave the old process serving from what the new one has written.
func needsExclusiveDatabases(saved *journal.Journal) bool {
	return saved.Databases.Concerns(saved.OldVersion, saved.NewVersion)
}

// noteVouched records in the journal whether the Readable hook has just confirmed that version can read the data.
func (c *Checker) noteVouched(version string, readable bool) {
	vouchedFor := ""
	if readable && c.Data.confirmsReadable() {
		vouchedFor = version
	}

	// Only a start that has a copy to choose needs the answer.
	saved := c.journal()
	inTurn := !saved.Idle() && !c.Started.OnTrial()
	if saved.VouchedFor == vouchedFor || inTurn || len(c.Data.group()) == 0 {
		return
	}
	if err := c.Started.Journal.Note(func(j *journal.Journal) { j.VouchedFor = vouchedFor }); err != nil {
		c.Log.Warn("cannot record in the journal whether the previous binary can read the data", "error", err)
	}
}

// confirmsReadable reports whether consent of the Readable hook covers all the data. It does not if the hook is only
// that of package datacopy, and leaves the question to the Check of the previous binary.
func (d *Data) confirmsReadable() bool {
	if d == nil {
		return false
	}
	onlyNamedData := d.files != nil && len(d.group()) == 1
	return d.hasReadable() || (onlyNamedData && d.files.Compared())
}
