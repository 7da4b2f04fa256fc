package release

import (
	"path"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
)

func namesOf(files []archive.PackFile) (names []string) {
	for _, f := range files {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	return names
}

// unusedNotes returns a note about the files of a finished archive that are downloaded, but never installed.
func unusedNotes(l filekind.Layout) []string {
	if len(l.Unused) == 0 {
		return nil
	}
	list := humanize.List(l.Unused, maxPackedNames)
	return []string{"no server installs " + list + ": servers install only their binary and the Companions next to it, " +
		"so embed other files that they need"}
}

// shipSteps returns the lines in which the publish command lists a release's binaries, one line for each platform and
// variant. names holds the paths in the archive.
func shipSteps(names []string, l filekind.Layout) (steps []step) {
	for _, platform := range l.Platforms {
		var files []string
		for _, name := range names {
			if path.Dir(name) == "bin/"+platform {
				files = append(files, path.Base(name))
			}
		}
		steps = append(steps, step{word: "ships", text: platform + ": " + strings.Join(files, ", ")})
	}
	return steps
}
