package deptest

import (
	"path"
	"slices"
	"strings"
)

// Reach returns what a program links that imports a package of this module: the
// packages of ours, relative to the module, and those of others that ours import.
// What only tests import is not there.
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
					continue // of the standard library
				}
				if !slices.Contains(*list, imported) {
					*list = append(*list, imported)
				}
			}
		}
	}
	return ours, others
}
