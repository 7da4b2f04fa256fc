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
func Of(names, servers []string) (l Layout) {
	names = slices.Sorted(slices.Values(names))
	for _, name := range names {
		parts := strings.Split(name, "/")
		if parts[0] != "bin" || len(parts) < 4 {
			if name != archive.ManifestName {
				l.Unused = append(l.Unused, name)
			}
			continue
		}
		plain := path.Join(parts[:3]...)
		isServer := func(name string) bool {
			return strings.HasPrefix(name, plain+"/") && slices.Contains(servers, strings.TrimSuffix(path.Base(name), ".exe"))
		}
		inPlain := slices.Contains(names, plain+"/"+path.Base(name))
		hasPlain := slices.ContainsFunc(names, func(name string) bool { return path.Dir(name) == plain })
		// Servers also look for their own file name. If no file has a usual name, any file of the plain build may
		// therefore be the server binary.
		if isServer(name) || !slices.ContainsFunc(names, isServer) && (inPlain || !hasPlain) {
			l.Servers = append(l.Servers, name)
		} else if !inPlain { // a file named like one of the plain build replaces it for that variant
			l.Unused = append(l.Unused, name)
		}
		if len(parts) == 4 || slices.Contains(l.Servers, name) {
			l.Platforms = append(l.Platforms, strings.TrimPrefix(path.Dir(name), "bin/"))
		}
	}
	slices.Sort(l.Platforms)
	l.Platforms = slices.Compact(l.Platforms)
	l.Unused = slices.DeleteFunc(l.Unused, func(name string) bool { // a variant's companion files are used
		dir, inBin := strings.CutPrefix(path.Dir(name), "bin/")
		return inBin && slices.Contains(l.Platforms, dir)
	})
	return l
}
