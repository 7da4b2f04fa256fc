package precheck

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
)

// archiveFiles checks for files in the release that this machine would not install. It warns only about files under
// bin/, since the others are usually licenses and documentation.
func (p Machine) archiveFiles(context.Context) finding {
	unused := p.unusedFiles()
	switch {
	case len(unused) == 0:
		return finding{Result: omitted}
	case !slices.ContainsFunc(unused, inBin):
		return passes("%s", firstNames(unused)).titled("Files outside bin/ are not installed: " + firstNames(unused) + ".")
	}
	return fails("The archive has files that this server does not install.", firstNames(unused),
		"Install them manually, or embed them in the binary. An upgrade replaces only the binary, and those files next "+
			"to it that already exist and that the running version names in Companions.", "")
}

// Unused returns a text for the run's event log that names the archive's files that are not installed, and whether it
// is a warning. The text is "" if there are none.
func (p Machine) Unused() (text string, warns bool) {
	unused := p.unusedFiles()
	if len(unused) == 0 {
		return "", false
	}
	return "does not install these files of the archive: " + firstNames(unused), slices.ContainsFunc(unused, inBin)
}

func inBin(name string) bool { return strings.HasPrefix(name, "bin/") }

// unusedFiles returns the names of the files that are neither installed here nor part of another build. A custom
// Replacer may install anything.
func (p Machine) unusedFiles() (names []string) {
	if p.Release == nil || p.CustomReplacer {
		return nil
	}
	binary, ok := p.releaseBinary()
	if !ok {
		return nil
	}
	var all []string
	for _, f := range p.Release.Files {
		all = append(all, f.Name)
	}
	own := p.Release.For(p.Platform)
	nowhere := filekind.Of(all, p.names()).Unused
	for _, f := range p.Release.Files {
		base := path.Base(f.Name)
		switch {
		case f == binary:
		case own[base] == f:
			// A file for this platform is installed only if it is a listed companion that already exists.
			info, err := os.Lstat(filepath.Join(p.Program.Dir(), base))
			if err != nil || !info.Mode().IsRegular() || !slices.Contains(p.Companions, base) {
				names = append(names, f.Name)
			}
		case !slices.Contains(nowhere, f.Name):
		case !inBin(f.Name), f.Platform.OS == p.Platform.OS && f.Platform.Arch == p.Platform.Arch:
			names = append(names, f.Name)
		}
	}
	return names
}

// firstNames formats names for a message, abbreviating a list of more than eight.
func firstNames(names []string) string { return humanize.List(names, 8) }
