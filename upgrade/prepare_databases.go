package upgrade

import (
	"errors"
	"os"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// prepareDatabasesAtProbe copies or restores the databases for which the application has no hook. It runs on the first
// line of main, because the application may open them before Boot. It does not return if this version must not use
// them.
func prepareDatabasesAtProbe(id Identity, newReplacer func(Program) Replacer) {
	preview, listed := guard.PreviewBoot(guard.Identity(id))
	if !listed {
		return
	}

	// What this binary logs about the databases is no output of the one that has failed.
	if preview.PutBackFrom != "" {
		crashlog.Trace{Program: binfile.Program{Path: preview.Program}, Run: preview.Journal.Run}.End()
	}

	err := prepareDatabases(id.Version, &preview)
	if err == nil {
		return
	}
	if preview.UpgradedFrom != "" {
		started, _ := wrapStarted(guard.Boot(guard.Identity(id), restoreWith(newReplacer)))
		err = started.withdrawForData(err) // returns only if there is no rollback
	}
	if preview.Journal.Bake.Return.OnTrial() {
		guard.Begin(guard.Identity(id), restoreWith(newReplacer)) // counts this failed start of a restored binary
	}
	dataLog().Error("this version does not start", "version", id.Version, "error", err)
	os.Exit(1)
}

// prepareDatabasesAtBoot does the work of prepareDatabasesAtProbe if that could not recognize the server, because its
// arguments have changed.
func (s *Started) prepareDatabasesAtBoot() {
	state := s.guard.Journal.Now()
	if len(state.Databases.Paths) == 0 || state.Broken != nil || state.Databases.OfServer(s.guard.Start.Args) {
		return
	}

	if err := prepareDatabases(s.Identity.Version, s.preview()); err != nil {
		dataLog().Error("this version does not start", "version", s.Identity.Version, "error", s.withdrawForData(err))
		s.guard.Exit(1)
	}
}

// prepareDatabases prepares the databases in the journal for a start of version, if that start concerns a version
// without a hook.
func prepareDatabases(version string, preview *guard.Preview) error {
	listed := preview.Journal.Databases
	if !listed.Concerns(version, preview.UpgradedFrom, preview.PutBackFrom) {
		return nil
	}

	log := dataLog()
	var errs []error
	for _, path := range listed.Files() {
		config := datafiles.Config{Path: path, Version: version, Logger: log}
		files := datafiles.Detected(config, preview.Program, listed.Replicated)
		if files.OpenDatabase() != "" {
			log.Warn("the database is already open, so it is neither copied nor restored", "path", path)
			continue
		}
		errs = append(errs, files.Prepare(dataStart(version, preview)))
	}
	return errors.Join(errs...)
}

// dataLog returns the logger for the time before the application has named its own.
func dataLog() Logger { return cutoff.Log(hclog.Default().Named("data")) }
