package precheck

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
)

// enabled checks that upgrades are not disabled on this server. Rollbacks are always allowed.
func (p Machine) enabled(context.Context) finding {
	if p.Disabled == nil || p.rollsBack() {
		return finding{Result: omitted}
	}
	return fails("Upgrades are disabled on this server.", p.Disabled.Error(),
		"Remove that cause, and restart the server.", "")
}

// archivePlatform checks that the release contains the server's binary for this platform.
func (p Machine) archivePlatform(context.Context) finding {
	if p.Release == nil {
		return notRun("there is no archive yet")
	}
	if f, ok := p.releaseBinary(); ok {
		return passes("%s, %s", f.Name, humanize.Bytes(f.Size))
	}

	names := p.names()
	var platforms []string // those for which the release has the binary
	for _, file := range p.Release.Files {
		isBinary := slices.Contains(names, path.Base(file.Name)) && file.Platform.OS != ""
		if isBinary && !slices.Contains(platforms, file.Platform.String()) {
			platforms = append(platforms, file.Platform.String())
		}
	}
	slices.Sort(platforms)

	seen := fmt.Sprintf("no %s for %s", strings.Join(names, " or "), p.Platform)
	if len(platforms) > 0 {
		seen += ", only for " + strings.Join(platforms, ", ")
	} else {
		seen += ", nor for any other platform"
	}
	return fails("The archive has no binary for this machine.", seen,
		fmt.Sprintf("Upload an archive that has bin/%s/%s.", p.Platform, names[len(names)-1]), "")
}

// withdrawn checks that the update feed has not withdrawn the release.
func (p Machine) withdrawn(context.Context) finding {
	if p.Release == nil {
		return notRun("there is no archive yet")
	}
	if why := p.Withdrawn(p.Release.Manifest.Version); why != "" {
		return fails("The maintainer has withdrawn this release.", why,
			"Install another release. To install this one anyway, skip this check.", "")
	}
	return passes("as of the last poll of the feed")
}

// failedBefore checks that the binary to be installed has not already been rolled back on this machine.
func (p Machine) failedBefore(context.Context) finding {
	if p.RollbackDigest != "" { // a rollback installs the previous binary
		return p.neverRolledBack(p.RollbackDigest,
			"Install a release that works. If the binary did not cause the failure, skip this check.")
	}

	if p.Release == nil {
		return notRun("there is no archive yet")
	}
	binary, ok := p.releaseBinary()
	if !ok {
		return notRun("the archive has no binary for this machine")
	}
	return p.neverRolledBack(binary.Digest,
		"Build another release. If the binary did not cause the failure, skip this check.")
}

// neverRolledBack checks that the binary with the digest candidate has not been rolled back on this machine. todo is
// the advice if it has.
func (p Machine) neverRolledBack(candidate archive.Digest, todo string) finding {
	if len(p.Failed) == 0 {
		return passes("no binary was rolled back here")
	}
	for _, failed := range slices.Backward(p.Failed) {
		if failed.Program == candidate {
			seen := fmt.Sprintf("%s %s", failed.Version, failed.Why)
			return fails("The new binary was rolled back here before.", seen, todo, "")
		}
	}
	return passes("%s", candidate)
}
