package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// addStartupChecks extends u.Restart.Check to reread the files that a start needs: the keys, the upgrade directory, and
// those that the functions in more read, such as a certificate. A problem with them would stop both the next binary and
// a rollback.
func (c *Config) addStartupChecks(u *upgrade.Config, dir string, more []func() error) {
	standalone := c.Upgrade.Cluster == nil && u.Fleet == nil
	sources := slices.Clone(c.Keys)
	for i, text := range sources {
		if _, err := archive.ParsePublicKey(text); err != nil {
			sources[i] = Absolute(text)
		}
	}
	reads := []func() error{func() error { return c.makeDir(dir) }}
	if c.Upgrade.Archives == nil {
		reads = append(reads, func() error { _, err := archive.OpenDir(filepath.Join(dir, archivesName)); return err })
	}
	method := u.Restart
	start := startup.Get()
	// A supervisor starts the next binary with any privileges that this process has dropped.
	regains := func() bool {
		return !method.InPlace && !method.Overlaps && start.Privileges != nil && start.Privileges.UID != startup.CurrentPrivileges().UID
	}
	// A rollback target serves without these files, unless it has an older library version. If upgrades are disabled,
	// another check already reports the cause, except in a rolling restart.
	dispensable := func(ctx context.Context, path string, err error) bool {
		if !cutoff.InRollback(ctx) {
			return u.Disabled != nil && (cutoff.RestartID(ctx) == "" || standalone && unavailable(err))
		}
		if !standalone || !unavailable(err) {
			return false
		}
		previous := features.At(ctx, binfile.Program{Path: path}.PreviousPath())
		servesAnyway, _ := previous.Supports(features.OptionalUpgrades)
		return servesAnyway
	}
	u.Restart.Check = func(ctx context.Context, path string) error {
		keys, removed, unreadable := c.keys(sources)
		restarts := cutoff.RestartID(ctx) != ""
		// A missing key file is harmless if the next start tolerates it.
		if removed != nil && (restarts && (standalone || startedBefore(dir)) ||
			c.meetsThreshold(keys) && (restarts || skipsRemovedKeys(ctx, binfile.Program{Path: path}))) {
			removed = nil
		} else if removed != nil {
			removed = fmt.Errorf("%w; put a trusted public key in that file", removed)
		}
		reads := append([]func() error{func() error { return unreadable }, func() error { return removed }}, reads...)
		for i, read := range slices.Concat(reads, more) {
			err := read()
			harmless := errors.Is(err, fs.ErrPermission) && regains() || i < len(reads) && dispensable(ctx, path, err)
			if err != nil && !harmless {
				return unstartable{fmt.Errorf("the next start would fail: %w", err)}
			}
		}
		if method.Check == nil {
			return nil
		}
		return method.Check(ctx, path)
	}
}

// skipsRemovedKeys reports whether the binary that will replace p can start with a missing key file, as all binaries
// that support rolling restarts can.
func skipsRemovedKeys(ctx context.Context, p binfile.Program) bool {
	next := p.NextPath()
	if cutoff.InRollback(ctx) {
		next = p.PreviousPath()
	} else if _, err := os.Stat(next); errors.Is(err, fs.ErrNotExist) {
		return true // the release is not unpacked yet, and the check runs again before the server stops
	}

	supported, _ := features.At(ctx, next).Supports(features.Restart)
	return supported
}

// Absolute returns the absolute form of path, or path itself if that cannot be determined.
func Absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// An unstartable is an error of restart.Method.Check which means that the next start would fail.
type unstartable struct{ error }

func (e unstartable) Unwrap() error { return e.error }

// Unstartable marks an error that would stop any binary: see precheck.Machine.RestartFault.
func (unstartable) Unstartable() {}

// Fix returns the advice that the failed check shows to the operator.
func (unstartable) Fix() (text, command string) {
	return "Fix this first: it would affect the new binary and the old one alike. The server keeps running meanwhile.", ""
}
