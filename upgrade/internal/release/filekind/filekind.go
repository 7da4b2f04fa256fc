// Package filekind classifies the files of an archive by how servers use them. Publishers and servers share it.
package filekind

import (
	"path"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
)

// A Layout describes how servers use the files of an archive. Its lists are sorted.
type Layout struct {
	Platforms []string // os/arch or os/arch/variant; a subdirectory is a variant only if it has the server binary
	Servers   []string // the files that are, or may be, the server binary
	Unused    []string // the files that no server installs
}

// Of determines from the file names in an archive which platforms it supports, which files may be the server binary,
// and which files no server installs. servers are the usual names of the server binary. The plain build of a platform
// is in bin/OS/ARCH, and its variants, such as fips, are in subdirectories.
func Of(names, servers []string) Layout {
	names = slices.Sorted(slices.Values(names))

	var layout Layout
	for _, name := range names {
		parts := strings.Split(name, "/")
		underPlatformDir := parts[0] == "bin" && len(parts) >= 4 // bin/OS/ARCH/...
		if !underPlatformDir {
			// Servers use no file outside the platforms' directories, except the manifest.
			if name != archive.ManifestName {
				layout.Unused = append(layout.Unused, name)
			}
			continue
		}

		plainDir := path.Join(parts[:3]...)
		isServer := mayBeServer(name, plainDir, names, servers)
		if isServer {
			layout.Servers = append(layout.Servers, name)
		} else if !hasNamesake(name, plainDir, names) {
			// The file is not the server, and the plain build has no file of that name. It counts as unused for now.
			layout.Unused = append(layout.Unused, name)
		}

		// Any file directly in bin/OS/ARCH makes that a platform. Only the server makes a subdirectory a variant.
		directlyInArch := len(parts) == 4
		if directlyInArch || isServer {
			layout.Platforms = append(layout.Platforms, strings.TrimPrefix(path.Dir(name), "bin/"))
		}
	}
	slices.Sort(layout.Platforms)
	layout.Platforms = slices.Compact(layout.Platforms)

	// All variants are known only now. A file next to a variant's server binary is installed with it, so it is used.
	layout.Unused = slices.DeleteFunc(layout.Unused, layout.isCompanion)
	return layout
}

// isCompanion reports whether the file name is in the directory of a platform or variant, and so is installed with the
// server binary. l.Platforms must be complete.
func (l Layout) isCompanion(name string) bool {
	dir, inBin := strings.CutPrefix(path.Dir(name), "bin/")
	return inBin && slices.Contains(l.Platforms, dir)
}

// mayBeServer reports whether the file name may be the server binary. plainDir is the directory of the plain build of
// its platform, names are all files of the archive, and servers are the usual names of the server binary.
func mayBeServer(name, plainDir string, names, servers []string) bool {
	hasUsualName := func(file string) bool {
		base := strings.TrimSuffix(path.Base(file), ".exe")
		return strings.HasPrefix(file, plainDir+"/") && slices.Contains(servers, base)
	}
	if slices.ContainsFunc(names, hasUsualName) {
		return hasUsualName(name)
	}

	// Servers also look for their own file name. If no file has a usual name, any file of the plain build may
	// therefore be the server binary.
	hasPlainBuild := slices.ContainsFunc(names, func(file string) bool { return path.Dir(file) == plainDir })
	return !hasPlainBuild || hasNamesake(name, plainDir, names)
}

// hasNamesake reports whether names has a file in plainDir with the same base name as name, which may be name itself.
func hasNamesake(name, plainDir string, names []string) bool {
	return slices.Contains(names, plainDir+"/"+path.Base(name))
}
