package upgrade

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// PrepareData copies, checks or restores the application's data files at startup. It is exported only for package
// datacopy; applications call datacopy.Data.Prepare instead.
func (s *Started) PrepareData(files *datafiles.Set) error {
	guard := s.ensureGuard()
	state := guard.Journal.Now()
	onTrial := s.UpgradedFrom != ""
	s.data = files
	excludeCompanions(files, s.Program.Path, state.KnownCompanions())

	err := files.Prepare(datafiles.Start{
		Program:          s.Program.Path,
		UpgradedFrom:     s.UpgradedFrom,
		PutBackFrom:      s.PutBackFrom,
		Run:              state.Run,
		Rollback:         state.IsRollback() && onTrial,
		PreviousIsLegacy: state.Run != "" && !state.KeepsCopies,
		Optional:         state.CopyOptional,
		Beside:           errors.Is(state.Broken, fs.ErrExist),
		Progress:         s.StillStarting,
		Baked:            guard.BackFromBake(),
	})

	// A failure in the bake time has restored this older binary, but it cannot read the data. Reinstall the newer one.
	if guard.BackFromBake() && errors.Is(err, datafiles.ErrUnreadable) {
		return errors.Join(err, guard.UndoBakeFailure(err))
	}

	// Only a binary on trial can be rolled back because of its data.
	if !onTrial {
		return err
	}

	// Roll back if err means that this binary cannot start. Any other result, including nil, is returned unchanged.
	return s.withdrawForData(err)
}

// withdrawForData rolls this binary on trial back at once, if err from preparing the data means that it cannot start.
// It returns err, together with any error of that rollback.
func (s *Started) withdrawForData(err error) error {
	guard := s.ensureGuard()
	const excused, notExcused = true, false
	switch {
	case errors.Is(err, datafiles.ErrNoCopy):
		// The copy for a rollback has failed, which does not count against the release.
		failure := journal.CauseOther.Failure("was not tried, for a reason unrelated to the release: %v", err)
		return errors.Join(err, guard.Withdraw(failure, excused))
	case errors.Is(err, datafiles.ErrUnreadable):
		failure := journal.CauseOther.Failure("refuses the data: %v", err)
		return errors.Join(err, guard.Withdraw(failure, notExcused))
	}
	return err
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
