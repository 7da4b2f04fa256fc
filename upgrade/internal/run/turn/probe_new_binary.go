package turn

import (
	"context"
	"io"
	"os"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// addProbe configures the checks of m to briefly start the binary of the release that loadRelease returns, and to store
// its answer in probed. The pointer is atomic because a check that times out continues in the background.
func (c *Checker) addProbe(m *precheck.Machine, probed *atomic.Pointer[guard.Answer],
	loadRelease func(context.Context) (archive.Verified, error)) {
	m.Probe = func(ctx context.Context) error {
		verified, err := loadRelease(ctx)
		if err != nil {
			return err
		}
		answer, err := c.probe(ctx, verified)
		probed.Store(&answer)
		return err
	}

	upgradeTo := m.Release
	if m.Rollback || upgradeTo == nil {
		return
	}

	// In an upgrade, also check that the new binary could itself be upgraded later, with the settings from the probe.
	m.DeadEnd = func(ctx context.Context) string {
		var settings guard.Settings
		if answer := probed.Load(); answer != nil {
			settings = answer.Settings
		}
		return c.NextUpgrade.Probed(ctx, *upgradeTo, settings)
	}
}

// StagedLacks reports whether the binary staged for r is known to lack a feature. It does not start that binary.
func (c *Checker) StagedLacks(ctx context.Context, r *tracking.Run, feature string) bool {
	rel, err := c.Staging.Release(ctx, r)
	if err != nil {
		return false
	}

	// A compressed binary hides all markers, even this one, so their absence proves nothing.
	if searchable, _ := c.binaryIn(ctx, rel).Supports(features.Probe); !searchable {
		return false
	}
	return c.releaseLacks(ctx, rel, feature)
}

// StagedLibrary returns the library version of the binary staged for r, or "" if it is unknown. It does not start that
// binary.
func (c *Checker) StagedLibrary(ctx context.Context, r *tracking.Run) string {
	rel, err := c.Staging.Release(ctx, r)
	if err != nil {
		return ""
	}

	library, _ := c.binaryIn(ctx, rel).Library() // a check reports the error
	return library
}

// releaseLacks reports whether this machine's binary in rel is known to lack a feature.
func (c *Checker) releaseLacks(ctx context.Context, rel archive.Verified, feature string) bool {
	supported, err := c.binaryIn(ctx, rel).Supports(feature)
	if err != nil {
		return false // another check reports the error
	}
	return !supported
}

// binaryIn returns this machine's binary in rel, to ask about its features.
func (c *Checker) binaryIn(ctx context.Context, rel archive.Verified) features.Binary {
	file := c.Trust.BinaryIn(rel.Release())
	binary := c.Started.Binary("", file.Digest)
	binary.Open = func() (io.ReadCloser, error) {
		r, _, err := rel.Open(ctx, file.Name)
		return r, err
	}
	return binary
}

// probe briefly starts the binary of a verified release, and checks the product, version and variant that it reports.
// It runs a copy next to the installed binary, since the archive store may be mounted noexec.
func (c *Checker) probe(ctx context.Context, verified archive.Verified) (reply guard.Answer, err error) {
	release := verified.Release()
	product := c.Started.Identity.Product
	file := c.Trust.BinaryIn(release)

	src, _, err := verified.Open(ctx, file.Name)
	if err != nil {
		return reply, err
	}
	defer src.Close()

	path, err := c.Binaries.PlaceProbe(src)
	if err != nil {
		return reply, err
	}
	defer os.Remove(path)

	reply, err = c.Started.Ask(ctx, c.Started.Binary(path, file.Digest), c.c.ProbeTimeout)
	if err != nil {
		return reply, err
	}
	if err := guard.CheckAnswer(reply.Answer, product, release.Manifest.Version, file.Platform.Variant); err != nil {
		return reply, &precheck.MismatchError{Err: err, Answer: reply.Answer, Product: product,
			Version: release.Manifest.Version}
	}
	return reply, nil
}
