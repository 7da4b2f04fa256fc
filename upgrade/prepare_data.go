package upgrade

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// PrepareData copies, checks or restores the application's data files at startup. It is exported only for package
// datacopy; applications call datacopy.Data.Prepare instead.
func (s *Started) PrepareData(files *datafiles.Set) error {
	if files.Late != "" {
		s.lateData = files.Late
		return nil
	}

	state := s.ensureGuard().Journal.Now()
	onTrial := s.UpgradedFrom != ""
	s.data = files
	excludeCompanions(files, s.Program.Path, state.Companions)

	start := dataStart(s.Identity.Version, s.preview())
	start.Beside = errors.Is(state.Broken, fs.ErrExist)
	start.Progress = s.StillStarting
	err := files.Prepare(start)

	// A failure in the bake time has restored this older binary, but it cannot read the data. Reinstall the newer one.
	if start.Baked && errors.Is(err, datafiles.ErrUnreadable) {
		return errors.Join(err, s.guard.UndoBakeFailure(err))
	}

	// Only a binary on trial can be rolled back because of its data.
	if !onTrial {
		return err
	}

	// Roll back if err means that this binary cannot start. Any other result, including nil, is returned unchanged.
	return s.withdrawForData(err)
}

// preview returns the facts of this start on which the data depends.
func (s *Started) preview() *guard.Preview {
	return &guard.Preview{
		Program:      s.Program.Path,
		Journal:      s.ensureGuard().Journal.Now(),
		UpgradedFrom: s.UpgradedFrom,
		PutBackFrom:  s.PutBackFrom,
	}
}

// dataStart describes a start of version to the copies of its data.
func dataStart(version string, preview *guard.Preview) datafiles.Start {
	state := &preview.Journal
	return datafiles.Start{
		Program:      preview.Program,
		UpgradedFrom: preview.UpgradedFrom,
		PutBackFrom:  preview.PutBackFrom,
		Run:          state.Run,
		Rollback:     state.IsRollback() && preview.UpgradedFrom != "",
		Optional:     state.CopyOptional,
		Baked:        state.Bake.HasRemoved(preview.PutBackFrom),
		Refused:      preview.PutBackFrom != "" && state.RefusedBy == preview.PutBackFrom,
		Vouched:      state.VouchedFor == version,
		Strict:       state.Databases.Concerns(version),
		Progress:     func() {},
	}
}

// withdrawForData rolls this binary on trial back at once, if err from preparing the data means that it cannot start.
// It returns err, together with any error of that rollback.
func (s *Started) withdrawForData(err error) error {
	const excused, notExcused = true, false
	switch {
	case errors.Is(err, datafiles.ErrNoCopy):
		// The copy for a rollback has failed, which does not count against the release.
		failure := journal.CauseOther.Failure("was not tried, for a reason unrelated to the release: %v", err)
		return errors.Join(err, s.guard.Withdraw(failure, excused))
	case errors.Is(err, datafiles.ErrUnreadable):
		return errors.Join(err, s.guard.Withdraw(journal.DataRefused(err), notExcused))
	}
	return err
}

// hasOwnReadable reports whether the application has set Readable, rather than only package datacopy.
func (c *Config) hasOwnReadable() bool {
	if files := c.Started.data; files != nil && files.Attached.Load() {
		return files.OwnHook.Load()
	}
	return c.Readable != nil
}

// excludeOwnFiles excludes the library's own files from the copies of the application's data. Those copies are made for
// a rollback, and restoring one must not revert archives, binaries or the upgrade state.
func (c Config) excludeOwnFiles(files *datafiles.Set) {
	files.Exclude(c.StoreDir)
	files.Exclude(c.FeedOptions.Dir)
	excludeCompanions(files, c.Started.Program.Path, c.Companions)
	if file, ok := c.Tracking.(*tracking.File); ok {
		files.Exclude(file.Path())
	}
	if archives, ok := c.Archives.(*archive.Dir); ok {
		files.Exclude(archives.LocalPath())
	}
}

// excludeCompanions excludes the named files in the binary's directory from the copies of the application's data.
func excludeCompanions(files *datafiles.Set, binaryPath string, names []string) {
	for _, name := range names {
		files.Exclude(filepath.Join(filepath.Dir(binaryPath), name))
	}
}
