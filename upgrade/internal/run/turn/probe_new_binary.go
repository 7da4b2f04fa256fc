package turn

import (
	"context"
	"os"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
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
	m.Library = libraryIn(probed)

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

// libraryIn returns a function for precheck.Machine.Library, which reads the answer that a probe stores in probed.
func libraryIn(probed *atomic.Pointer[guard.Answer]) func() (string, bool) {
	return func() (string, bool) {
		answer := probed.Load()
		if answer == nil || answer.Product == "" { // the binary has not answered
			return "", false
		}
		return features.LibraryOf(answer.Features), true
	}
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

	reply, err = guard.AskAsServer(ctx, c.Started.Start, path, c.c.ProbeTimeout)
	if err != nil {
		return reply, err
	}
	if err := guard.CheckAnswer(reply.Answer, product, release.Manifest.Version, file.Platform.Variant); err != nil {
		return reply, &precheck.MismatchError{Err: err, Answer: reply.Answer, Product: product,
			Version: release.Manifest.Version}
	}
	return reply, nil
}
