package archive

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/leaderlast/leaderlast/internal/litter"
)

// A repacked release often has an enclosing folder, and extra files that a desktop has added. It is still the same
// release, because sha256sums defines the content.

// A folder describes the enclosing folder to strip from the names in an archive. The zero folder strips nothing.
type folder struct {
	top   string // the folder's name with a trailing slash, or ""
	loose bool   // accept any name, because this scan only looks for the folder
}

// folderOf returns the folder that encloses all files of an archive. It returns the zero folder if sha256sums is at the
// top level or missing, or if there are files outside its folder.
func folderOf(files []entry) folder {
	top := outermostSumsFolder(files)
	if !enclosesAll(top, files) {
		return folder{}
	}
	if !isSafePath(top) { // the name is unsafe or empty
		return folder{}
	}
	return folder{top: top}
}

// outermostSumsFolder returns the shortest name of a folder that holds a sha256sums, with a trailing slash. It returns
// "" if sha256sums is at the top level or missing. Files that desktops and archivers add are ignored.
func outermostSumsFolder(files []entry) string {
	top := ""
	for _, e := range files {
		if e.name == SumsName {
			return ""
		}
		dir, isSums := strings.CutSuffix(e.name, "/"+SumsName)
		if !isSums || litter.Archived(e.name) {
			continue
		}
		if top == "" || len(dir) < len(top) {
			top = dir + "/"
		}
	}
	return top
}

// enclosesAll reports whether all files are in the folder top, except those that desktops and archivers add.
func enclosesAll(top string, files []entry) bool {
	for _, e := range files {
		if !strings.HasPrefix(e.name, top) && !litter.Archived(e.name) {
			return false
		}
	}
	return true
}

// isSafePath reports whether name is a printable relative path that cannot escape the archive on any system. It is
// laxer than checkName, for names that are only stripped or ignored, such as "kvd 1.2.0 (2)".
func isSafePath(name string) bool {
	forbidden := func(r rune) bool { return r == '\\' || r == ':' || !unicode.IsPrint(r) }
	for part := range strings.SplitSeq(strings.TrimSuffix(name, "/"), "/") {
		if part == "" || part == "." || part == ".." {
			return false
		}
		if strings.ContainsFunc(part, forbidden) {
			return false
		}
	}
	return true
}

// relativeName strips the folder that encloses an archive's files from the entry name. It returns "" for the folder
// itself. elsewhere is true for an entry outside the folder that can be ignored: a parent directory, or a file such as
// .DS_Store.
func (f folder) relativeName(name string) (inner string, elsewhere bool) {
	name = strings.TrimPrefix(name, "./")
	inner, ok := strings.CutPrefix(name, f.top)
	return inner, !ok && isSafePath(name)
}

// isDesktopArtifact reports whether name is the metadata or icon that macOS stores for a folder. Such entries are
// ignored, although their names are invalid in a release.
func isDesktopArtifact(name string) bool {
	dir, base := path.Split(name)
	if !slices.Contains([]string{"._.", "Icon\r", "._Icon\r"}, base) {
		return false
	}
	return dir == "" || checkName(strings.TrimSuffix(dir, "/")) == nil
}

// dropLitter removes from h.Sizes the files that file managers and archivers add, such as .DS_Store, so that the
// archive is not refused for having unlisted files. It keeps every file that sha256sums lists, whatever its name.
func (h *Head) dropLitter() {
	sums, err := parseSums(h.Sums)
	if err != nil {
		return // CheckHead reports this error
	}
	listed := make(map[string]bool)
	for _, s := range sums {
		listed[s.name] = true
	}
	for name := range h.Sizes {
		if !listed[name] && litter.Archived(name) {
			delete(h.Sizes, name)
		}
	}
}
