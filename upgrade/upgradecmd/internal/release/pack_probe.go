package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// probeTimeout limits how long a binary may take to report its version.
const probeTimeout = 10 * time.Second

// A probe runs the servers' checks of a binary before the archive is signed.
type probe struct {
	manifest *archive.Manifest
	names    []string // file names that servers look for, the product's first
	variant  string   // as reported by the last binary that answered
	notes    []string // possible problems
	warnings []string // problems for which servers would reject the archive
}

// probeBinaries checks, before a release is packed, that its server binaries match their platforms and the product and
// version in m. The result holds notes and warnings for the release author.
func probeBinaries(ctx context.Context, s *Session, m *archive.Manifest, files []archive.PackFile) (*probe, error) {
	t := &probe{manifest: m, names: s.serverNames(m.Product)}
	s.Progress("probing the binary")
	return t, t.checkBinaries(ctx, files)
}

// platformIn splits the archive path of a binary into platform and file name.
func platformIn(name string) (p archive.Platform, base string, ok bool) {
	parts := strings.Split(name, "/")
	noVariant := len(parts) == 4  // bin/<os>/<arch>/<name>
	hasVariant := len(parts) == 5 // bin/<os>/<arch>/<variant>/<name>
	inLayout := noVariant || hasVariant
	if parts[0] != "bin" || !inLayout {
		return p, "", false
	}

	p = archive.Platform{OS: parts[1], Arch: parts[2]}
	if hasVariant {
		p.Variant = parts[3]
	}
	return p, parts[len(parts)-1], true
}

// checkBinaries verifies that each server binary among files is built for the platform in its path. Those for this
// machine are also run, to compare their version with the manifest.
func (t *probe) checkBinaries(ctx context.Context, files []archive.PackFile) error {
	builds := map[archive.Platform][]archive.PackFile{}
	var order []archive.Platform
	for _, f := range files {
		if p, _, ok := platformIn(f.Name); ok {
			if builds[p] == nil {
				order = append(order, p)
			}
			builds[p] = append(builds[p], f)
		}
	}

	for _, p := range order {
		server, ok := t.server(p, builds[p])
		if !ok {
			continue
		}
		if err := t.checkPlatform(server, p); err != nil {
			return err
		}

		if p.OS != runtime.GOOS || p.Arch != runtime.GOARCH {
			continue
		}
		if err := t.queryVersion(ctx, server); err != nil {
			return err
		}
	}
	return nil
}

// server returns the server binary among files, a release's files for the platform p. It looks for the names in
// t.names, as servers do, and adds a note for the release author if the binary seems misnamed, missing or duplicated.
func (t *probe) server(p archive.Platform, files []archive.PackFile) (binary archive.PackFile, hasBinary bool) {
	var otherBuilds []string // files whose names suggest another build of the binary
	for _, f := range files {
		base := strings.TrimSuffix(path.Base(f.Name), ".exe")
		if slices.Contains(t.names, base) {
			binary = f
			hasBinary = true
		} else if slices.ContainsFunc(t.names, func(name string) bool { return isBuildOf(base, name) }) {
			otherBuilds = append(otherBuilds, path.Base(f.Name))
		}
	}

	switch {
	case hasBinary && len(otherBuilds) > 0:
		t.note("there are two builds for %s: servers use %s, and %s is only included", p, path.Base(binary.Name),
			strings.Join(otherBuilds, ", "))
	case !hasBinary && p.Variant == "": // a variant needs no server binary, because the plain build has it
		t.noteMissingServer(p, files, otherBuilds)
	}
	return binary, hasBinary
}

// noteMissingServer adds a note that none of files, those for the platform p, is named like the server binary.
// candidates are the names among them that suggest a build of it.
func (t *probe) noteMissingServer(p archive.Platform, files []archive.PackFile, candidates []string) {
	wanted := t.names[0]
	switch {
	case len(candidates) > 0:
		t.note("servers look for %[1]s, and use %[2]s only if their binary has that name: "+
			"pack it as bin/%[3]s/%[1]s=FILE",
			wanted, candidates[0], p)
	case len(files) == 1:
		t.note("servers look for %s, and use %s only if their binary has that name", wanted, path.Base(files[0].Name))
	default:
		t.note("servers look for %s, which is missing for %s: a server needs a file named like its binary", wanted, p)
	}
}

// buildSuffix matches the suffixes that builds and backups add to the name of a binary.
var buildSuffix = lazy.Regexp(`^[-_.](v?[0-9]|linux|darwin|windows|freebsd|amd64|arm64|x86|old|new|bak|orig)`)

// isBuildOf reports whether the file name base looks like a versioned, platform-specific or backup copy of the binary
// name.
func isBuildOf(base, name string) bool {
	rest, ok := strings.CutPrefix(base, name)
	return ok && buildSuffix().MatchString(strings.ToLower(rest))
}

func open(f archive.PackFile) (io.ReadCloser, error) {
	if f.Open != nil {
		return f.Open()
	}
	return os.Open(f.Path)
}

// checkPlatform returns an error if f is not a binary for the platform p.
func (t *probe) checkPlatform(f archive.PackFile, p archive.Platform) error {
	r, err := open(f)
	if err != nil {
		return fmt.Errorf("pack: %w", err)
	}
	defer r.Close()
	return archive.CheckProgram(r, f.Name, p)
}

// queryVersion runs the binary f to get its product and version, and compares them with the manifest. It runs a copy,
// because the original may not be executable.
func (t *probe) queryVersion(ctx context.Context, f archive.PackFile) error {
	r, err := open(f)
	if err != nil {
		return fmt.Errorf("pack: %w", err)
	}
	defer r.Close()
	name := path.Base(f.Name)

	// A failure to make the copy is only a note, because it says nothing about the binary.
	copied, err := os.CreateTemp("", "pack-*")
	if err != nil {
		return t.noteNotProbed(name, err)
	}
	defer os.Remove(copied.Name())
	hasProbe, err := copyAndFindProbe(copied, r)
	if err != nil {
		return t.noteNotProbed(name, err)
	}

	// A binary that does not support the probe is not run, because it would start as an ordinary server.
	if !hasProbe {
		t.reportMissingProbe(f)
		return nil
	}
	return t.runProbe(ctx, name, copied.Name())
}

// copyAndFindProbe copies binary to the file to, which it makes executable and closes. It reports whether the binary
// supports the probe.
func copyAndFindProbe(to *os.File, binary io.Reader) (bool, error) {
	hasProbe, err := guard.CanAnswer(io.TeeReader(binary, to))
	if err == nil {
		_, err = io.Copy(to, binary) // the part that the search has not read
	}
	return hasProbe, cmp.Or(err, to.Chmod(0o700), to.Close())
}

// reportMissingProbe tells the release author that the probe was not found in the binary f. That is a warning for a
// plain Go binary, and only a note for others, in which the search may miss it.
func (t *probe) reportMissingProbe(f archive.PackFile) {
	name := path.Base(f.Name)
	if isPlainGo(f) {
		t.warn("%s was not probed: its main does not seem to call httpserver.New, daemon.New or upgrade.Probe. "+
			"Servers reject the archive without that call", name)
		return
	}
	t.note("%s was not probed: %s. Servers reject the archive unless its main calls httpserver.New, "+
		"daemon.New or upgrade.Probe", name, opaque)
}

// runProbe runs executable, a copy of the binary name, and compares its answer with the manifest.
func (t *probe) runProbe(ctx context.Context, name, executable string) error {
	answer, err := guard.Ask(ctx, executable, probeTimeout)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil:
		return t.matchManifest(name, answer)
	case cannotRunHere(err):
		return t.noteNotProbed(name, err)
	}
	t.warn("%s failed the version probe: %s. Servers reject the archive if the probe also fails there",
		name, probeErrorText(err))
	return nil
}

// cannotRunHere reports whether a probe has failed because the binary could not be started, or lacks a shared library.
func cannotRunHere(err error) bool {
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return true
	}
	var exited *exec.ExitError
	return errors.As(err, &exited) && exited.ExitCode() == noLibrary
}

// noLibrary is the exit status of a binary whose shared library is missing.
const noLibrary = 127

// noteNotProbed records that a binary could not be run here. That is not an error, because the build machine may lack
// something that the servers have.
func (t *probe) noteNotProbed(name string, why error) error {
	t.note("%s could not be probed on this machine: %s", name, probeErrorText(why))
	return nil
}

func probeErrorText(err error) string {
	return strings.TrimPrefix(err.Error(), "upgrade: probe: ")
}

// matchManifest compares the release's manifest with reported, which is how the binary name has answered the probe. It
// returns an error if the product or version differs. It also records the binary's variant, and may complete or correct
// the manifest.
func (t *probe) matchManifest(name string, reported peerapi.Answer) error {
	// The binary provides what the manifest lacks.
	t.manifest.Product = cmp.Or(t.manifest.Product, reported.Product)
	t.manifest.Version = cmp.Or(t.manifest.Version, reported.Version)
	t.variant = reported.Variant

	if reported.Product != t.manifest.Product {
		return cli.Usagef("%s reports product %s, not %s; servers would reject it\nPack it with:  --product %s",
			term.Clean(name), term.Clean(reported.Product), term.Clean(t.manifest.Product),
			shellquote.Join(term.Clean(reported.Product)))
	}
	return t.matchVersion(name, reported)
}

// matchVersion returns an error if the binary name has reported another version than the manifest's. If only a leading
// "v" differs, it corrects the manifest instead.
func (t *probe) matchVersion(name string, reported peerapi.Answer) error {
	version := t.manifest.Version
	if reported.Version == version {
		return nil
	}
	if strings.ContainsFunc(version, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil // the manifest's version is invalid, which archive.Pack reports later
	}

	if strings.TrimPrefix(reported.Version, "v") == strings.TrimPrefix(version, "v") {
		t.manifest.Version = reported.Version
		t.note("the version is %s, as the binary reports; --version is %s", reported.Version, version)
		return nil
	}

	advice := "Rebuild it with:  go build -ldflags " + shellquote.Join("-X main.version="+term.Clean(version)) + " ..."
	advice += "\nOr pack it with:  --version " + shellquote.Join(term.Clean(reported.Version))
	return cli.Usagef("%s reports version %s, not %s; servers would reject it\n%s",
		term.Clean(name), term.Clean(reported.Version), term.Clean(version), advice)
}

func (t *probe) warn(format string, args ...any) {
	t.warnings = append(t.warnings, fmt.Sprintf(format, args...))
}

func (t *probe) note(format string, args ...any) {
	t.notes = append(t.notes, fmt.Sprintf(format, args...))
}
