package deptest

import (
	"path"
	"slices"
	"strings"
)

// Reach returns the packages that an application links by importing pkg: those of this module, as relative paths, and
// the third-party packages that they import. Imports of tests do not count.
func Reach(files []File, pkg string) (ours, others []string) {
	ours = []string{pkg}
	for i := 0; i < len(ours); i++ {
		for _, f := range files {
			if f.Package != ours[i] || f.Test {
				continue
			}
			for _, imported := range f.Imports {
				list := &others
				if rest, ok := strings.CutPrefix(imported+"/", Module+"/"); ok {
					list, imported = &ours, path.Clean(rest)
				} else if !strings.Contains(strings.Split(imported, "/")[0], ".") {
					continue // standard library
				}
				if !slices.Contains(*list, imported) {
					*list = append(*list, imported)
				}
			}
		}
	}
	return ours, others
}
