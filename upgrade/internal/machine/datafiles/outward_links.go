package datafiles

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// outwardLinks returns the symbolic links in root whose targets are outside the data, and so in no copy. If root is
// a copy, its links are named and resolved as if it were restored.
func (l layout) outwardLinks(root string) (links []string) {
	_ = l.walk(root, func(rest string, info fs.FileInfo) error { // copying reports any read error
		if info.Mode()&fs.ModeSymlink != 0 && l.leadsOut(root, rest) {
			links = append(links, l.path+rest)
		}
		return nil
	})
	return links
}

// leadsOut reports whether the symbolic link root+rest points outside the data. A link in a copy is resolved as if the
// copy were restored.
func (l layout) leadsOut(root, rest string) bool {
	target, err := os.Readlink(root + rest)
	if !filepath.IsAbs(target) { // not filepath.Join, which would cancel a link against a ".." after it
		target = filepath.Dir(l.path+rest) + string(filepath.Separator) + target
	}
	target = resolve(target)
	return err == nil && target != l.path && !below(l.path, target)
}

// LinkTargets names the targets of one or more links in a message. The names are quoted, since they may contain
// control characters.
func LinkTargets(links []string) string {
	switch len(links) {
	case 1:
		return fmt.Sprintf("the target of the link %q", links[0])
	case 2:
		return fmt.Sprintf("the targets of the links %q and %q", links[0], links[1])
	}
	return fmt.Sprintf("the targets of the links %q, %q and %d more", links[0], links[1], len(links)-2)
}

// uncopied returns a message suffix that lists the link targets and skipped paths missing from a copy of root, or "" if
// nothing is missing.
func (l layout) uncopied(root string) string {
	var parts []string
	if links := l.outwardLinks(root); len(links) > 0 {
		parts = append(parts, LinkTargets(links))
	}
	if len(l.skip) > 0 {
		parts = append(parts, "the skipped paths")
	}
	if len(parts) == 0 {
		return ""
	}
	return "; not copied and not restored: " + strings.Join(parts, ", and ")
}
