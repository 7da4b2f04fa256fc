package precheck

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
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

// unusedFiles returns the names of the release's files that are neither installed here nor part of another build.
func (p Machine) unusedFiles() (names []string) {
	if p.Release == nil || p.CustomReplacer { // a custom Replacer may install anything
		return nil
	}
	binary, ok := p.releaseBinary()
	if !ok {
		return nil // the archive-platform check reports the missing binary
	}

	var all []string
	for _, file := range p.Release.Files {
		all = append(all, file.Name)
	}
	forThisPlatform := p.Release.For(p.Platform)
	installedNowhere := filekind.Of(all, p.names()).Unused

	for _, file := range p.Release.Files {
		base := path.Base(file.Name)
		switch {
		case file == binary:
			// The binary is always installed.
		case forThisPlatform[base] == file:
			// Any other file of this machine's build is installed only as a companion.
			if !p.replacesCompanion(base) {
				names = append(names, file.Name)
			}
		case slices.Contains(installedNowhere, file.Name):
			// No server installs this file. A file under bin/ concerns only the machines of its own platform.
			if p.isMeantForThisMachine(file) {
				names = append(names, file.Name)
			}
		}
	}
	return names
}

// isMeantForThisMachine reports whether file concerns this machine. Files under bin/ for other platforms do not.
func (p Machine) isMeantForThisMachine(file archive.File) bool {
	samePlatform := file.Platform.OS == p.Platform.OS && file.Platform.Arch == p.Platform.Arch
	return !inBin(file.Name) || samePlatform
}

// replacesCompanion reports whether an upgrade replaces the file with that base name next to the binary. It does so
// only for a listed companion that already exists.
func (p Machine) replacesCompanion(base string) bool {
	info, err := os.Lstat(filepath.Join(p.Program.Dir(), base))
	return err == nil && info.Mode().IsRegular() && slices.Contains(p.Companions, base)
}

// firstNames formats names for a message, abbreviating a list of more than eight.
func firstNames(names []string) string { return humanize.List(names, 8) }
