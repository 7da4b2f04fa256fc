package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/backend"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// addStartupChecks extends u.Restart.Check to reread the files that a start needs: the keys, the upgrade directory, and
// those that the functions in more read. A problem with them would stop both the next binary and a rollback.
func (c *Config) addStartupChecks(u *upgrade.Config, dir string, more []func() error) {
	keySources := withAbsoluteKeyFiles(c.Keys)

	check := &startupCheck{
		config:      c,
		engine:      u,
		method:      u.Restart,
		dir:         dir,
		keySources:  keySources,
		appReads:    more,
		standalone:  c.Upgrade.Cluster == nil && u.Fleet == nil,
		ownArchives: c.Upgrade.Archives == nil,
		atStart:     startup.Get().Privileges,
	}
	u.Restart.Check = check.run
}

// withAbsoluteKeyFiles returns a copy of sources, each of which is the text of a key or the name of a key file. The
// names are made absolute, because the server may change its working directory later.
func withAbsoluteKeyFiles(sources []string) []string {
	absolute := slices.Clone(sources)
	for i, text := range absolute {
		if _, err := archive.ParsePublicKey(text); err != nil {
			absolute[i] = Absolute(text)
		}
	}
	return absolute
}

// A startupCheck tests whether the next start of this server could read its files.
type startupCheck struct {
	config *Config
	engine *upgrade.Config
	method restart.Method // with the Check that this one extends

	dir         string         // the upgrade directory
	keySources  []string       // the texts of keys, and absolute names of key files
	appReads    []func() error // reread the application's files
	standalone  bool
	ownArchives bool                // the archive store is in dir
	atStart     *startup.Privileges // nil if unknown
}

// run implements restart.Method.Check for the binary at path.
func (s *startupCheck) run(ctx context.Context, path string) error {
	filesErr := s.rereadFiles(ctx, path)
	startsAnyway := errors.Is(filesErr, backend.ErrVolatile)
	if filesErr != nil && !startsAnyway {
		return unstartable{fmt.Errorf("the next start would fail: %w", filesErr)}
	}

	if s.method.Check != nil && !cutoff.BeforeReboot(ctx) {
		if err := s.method.Check(ctx, path); err != nil {
			return err
		}
	}

	// Stores in memory do not block a rollback, so they come last, where they cannot hide a failure that does.
	if filesErr != nil {
		return unstartable{filesErr}
	}
	return nil
}

// rereadFiles returns the first failure that would stop the next start of the binary at path.
func (s *startupCheck) rereadFiles(ctx context.Context, path string) error {
	if err := s.rereadKeys(ctx, path); err != nil {
		return err
	}
	if err := s.config.makeDir(s.dir); s.stopsNextStart(ctx, path, err) {
		return err
	}
	if s.ownArchives {
		if _, err := archive.OpenDir(filepath.Join(s.dir, archivesName)); s.stopsNextStart(ctx, path, err) {
			return err
		}
	}

	// The next start may do without the library's files above, but never without those of the application. An error
	// here is harmless only if it is a lack of permission that the next start will not have.
	for _, read := range s.appReads {
		if err := read(); err != nil && !s.regainsPermission(ctx, err) {
			return err
		}
	}
	return nil
}

// rereadKeys returns a failure to read the trusted keys, if it would stop the next start of the binary at path.
func (s *startupCheck) rereadKeys(ctx context.Context, path string) error {
	// Key files that do not exist are reported separately, because the next start may tolerate that.
	keys, notExistErr, readErr := s.config.keys(s.keySources)
	var missingKeyErr error
	if notExistErr != nil && !s.toleratesMissingKey(ctx, path, keys) {
		missingKeyErr = fmt.Errorf("%w; put a trusted public key in that file", notExistErr)
	}

	if s.stopsNextStart(ctx, path, readErr) {
		return readErr
	}
	if s.stopsNextStart(ctx, path, missingKeyErr) {
		return missingKeyErr
	}
	return nil
}

// stopsNextStart reports whether err, the result of accessing one of the library's own files, would stop the next start
// of the binary at path. An error does, unless that start regains the permission for the file, or can do without it.
func (s *startupCheck) stopsNextStart(ctx context.Context, path string, err error) bool {
	return err != nil && !s.regainsPermission(ctx, err) && !s.dispensable(ctx, path, err)
}

// toleratesMissingKey reports whether the next start of the binary at path succeeds although a key file was removed,
// and only keys are left.
func (s *startupCheck) toleratesMissingKey(ctx context.Context, path string, keys []archive.PublicKey) bool {
	enoughKeys := s.config.meetsThreshold(keys)

	// A rolling restart starts this same binary, which treats the keys as openFiles does.
	if cutoff.RestartID(ctx) != "" {
		return s.standalone || startedBefore(s.dir) || enoughKeys
	}
	return enoughKeys
}

// regainsPermission reports whether err is a lack of permission that the next start will not have. A supervisor starts
// the next binary with any privileges that this process has dropped, and so does a reboot.
func (s *startupCheck) regainsPermission(ctx context.Context, err error) bool {
	startedBySupervisor := cutoff.BeforeReboot(ctx) || (!s.method.InPlace && !s.method.Overlaps)
	if !errors.Is(err, fs.ErrPermission) || !startedBySupervisor {
		return false
	}
	return s.atStart != nil && s.atStart.UID != startup.CurrentPrivileges().UID
}

// dispensable reports whether err, from one of the library's own files, need not refuse the restart of the binary at
// path.
func (s *startupCheck) dispensable(ctx context.Context, path string, err error) bool {
	onlyDisablesUpgrades := s.standalone && unavailable(err)

	// A rollback target serves without these files.
	if cutoff.InRollback(ctx) {
		return onlyDisablesUpgrades
	}

	// If upgrades are disabled, another check already reports the cause, except in a rolling restart.
	if s.engine.Disabled == nil {
		return false
	}
	inRollingRestart := cutoff.RestartID(ctx) != ""
	return !inRollingRestart || onlyDisablesUpgrades
}

// Absolute returns the absolute form of path, or path itself if that cannot be determined.
func Absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// An unstartable is an error of restart.Method.Check which means that the next start would fail, or would find
// no data.
type unstartable struct{ error }

func (e unstartable) Unwrap() error { return e.error }

// Unstartable marks an error that concerns any start, also one after a reboot: see precheck.concernsAnyStart.
func (unstartable) Unstartable() {}

// Fix returns the advice that the failed check shows to the operator.
func (e unstartable) Fix() (text, command string) {
	text = "Repair or restore that file or directory."
	var fixable interface{ Fix() (text, command string) }
	if errors.As(e.error, &fixable) {
		text, command = fixable.Fix()
	}
	return text + " Until then, neither the new binary nor the old one would start. The server keeps running.", command
}
