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
	g := s.ensureGuard()
	j := g.Journal.Now()
	s.data = files
	excludeCompanions(files, s.Program.Path, j.KnownCompanions())
	err := files.Prepare(datafiles.Start{
		Program: s.Program.Path, UpgradedFrom: s.UpgradedFrom, PutBackFrom: s.PutBackFrom,
		Run: j.Run, Rollback: j.IsRollback() && s.UpgradedFrom != "",
		PreviousIsLegacy: j.Run != "" && !j.KeepsCopies, Optional: j.CopyOptional,
		Beside: errors.Is(j.Broken, fs.ErrExist), Progress: s.StillStarting, Baked: g.BackFromBake(),
	})
	switch {
	case g.BackFromBake() && errors.Is(err, datafiles.ErrUnreadable):
		return errors.Join(err, g.UndoBakeFailure(err))
	case s.UpgradedFrom == "":
	case errors.Is(err, datafiles.ErrNoCopy):
		return errors.Join(err, g.Withdraw(
			journal.CauseOther.Failure("was not tried, for a reason unrelated to the release: %v", err), true))
	case errors.Is(err, datafiles.ErrUnreadable):
		return errors.Join(err, g.Withdraw(journal.CauseOther.Failure("refuses the data: %v", err), false))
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
