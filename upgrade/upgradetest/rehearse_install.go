package upgradetest

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// install installs the old version with its configuration, and prepares the archive of the new one.
func (h *rehearser) install() error {
	s := h.server
	content, err := os.ReadFile(h.New)
	if err != nil && h.New != "" {
		return fmt.Errorf("read Rehearsal.New: %w", err)
	}
	// Rehearsal.New may be a finished archive instead of a binary.
	if _, err := archive.ReadHead(bytes.NewReader(content), int64(len(content))); err == nil {
		h.release, h.keys = filepath.Join(s.Root, "release"), nil // it needs the real keys
		s.WriteFile(h.release, content, 0o644)
	}
	if err := h.configure(); err != nil {
		return err
	}
	if h.Revision != "" {
		if err := h.buildBoth(); err != nil {
			return err
		}
	}
	old, binary, err := h.probe(h.Old)
	if err != nil {
		return fmt.Errorf("the old version: %w", err)
	}
	name := filepath.Base(h.Old)
	if h.Revision != "" {
		name = old.Product
	}
	for _, m := range h.members {
		m.Tool = m.Path(name)
		m.WriteFile(m.Tool, binary, 0o755)
		m.Env = slices.Concat([]string{"HOME=" + m.Dir}, m.env, []string{binfile.Variable(old.Product, "FEED") + "=off"})
		m.Env = append(m.Env, replica.KeepVariable+"=keep")
	}
	if h.release != "" {
		return nil
	}
	return h.pack(binary)
}

// pack creates the archive of the new version, signed with every throw-away key. It fails if the new binary equals
// oldBinary.
func (h *rehearser) pack(oldBinary []byte) error {
	identity, binary, err := h.probe(h.New)
	switch {
	case err != nil:
		return fmt.Errorf("the new version: %w", err)
	case bytes.Equal(binary, oldBinary):
		return errors.New("the old and the new binary are identical; choose an earlier version as the old one, " +
			"or set the version variable in Rehearsal.BuildFlags: -ldflags=-X PACKAGE.NAME={version}")
	case len(h.keys) == 0:
		return errors.New("found no public key to replace with a throw-away key. If the server reads a key file, " +
			`set Rehearsal.Files to {"release.pub": "{key}"}. If a finished binary has its key compiled in, ` +
			"set Rehearsal.New to a signed archive")
	}
	h.identity = identity
	h.release = h.sign(h.New, 1, slices.Collect(maps.Values(h.keys)))
	return nil
}

// sign packs the file binary into an archive of the new version, signs that with keys, and returns the archive's path.
func (h *rehearser) sign(binary string, counter uint64, keys []archive.PrivateKey) string {
	path := filepath.Join(h.server.Root, fmt.Sprintf("release-%d.zip", counter))
	h.server.Pack(path, servertest.Release{Binary: binary, Keys: keys,
		Manifest: archive.Manifest{Product: h.identity.Product, Version: h.identity.Version, Counter: counter}})
	return path
}

// probe reads a binary, and asks it for its product and version.
func (h *rehearser) probe(path string) (identity peerapi.Answer, binary []byte, err error) {
	if binary, err = os.ReadFile(path); err != nil {
		return identity, nil, err
	}
	if ok, _ := guard.CanAnswer(bytes.NewReader(binary)); !ok {
		return identity, nil, fmt.Errorf("%s is not a binary that calls httpserver.New or daemon.New; "+
			"check Rehearsal.Package, and that this version already uses the library", path)
	}
	executable := filepath.Join(h.server.Root, "probe") // a downloaded binary may lack the permission
	h.server.WriteFile(executable, binary, 0o755)
	identity, err = guard.Ask(h.server.Context(), executable, callTimeout)
	return identity, binary, err
}
