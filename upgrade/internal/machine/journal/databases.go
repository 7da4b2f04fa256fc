package journal

import "slices"

// Databases lists the SQLite and bbolt files that the library copies by itself, because a version of the application
// has no hook that could vouch for them after a rollback. A commit clears the entry.
type Databases struct {
	// Paths omits the databases that the application copies with package datacopy. They are bytes, because JSON would
	// alter a string that is not UTF-8.
	Paths [][]byte `json:"paths,omitempty"`

	Unchecked  []string `json:"unchecked,omitempty"` // the versions without such a hook, oldest first
	Replicated bool     `json:"replicated,omitempty"`
	ArgsSum    string   `json:"args_sum,omitempty"` // identifies a start of the server, as in Guard
}

// maxUnchecked exceeds the number of binaries that a machine keeps.
const maxUnchecked = 8

// Files returns the paths of the databases.
func (d Databases) Files() []string {
	var files []string
	for _, path := range d.Paths {
		files = append(files, string(path))
	}
	return files
}

// Concerns reports whether any of the versions lacks a hook for its databases.
func (d Databases) Concerns(versions ...string) bool {
	return slices.ContainsFunc(versions, func(version string) bool { return slices.Contains(d.Unchecked, version) })
}

// OfServer reports whether args are the command line of the server, rather than of another command of its binary.
func (d Databases) OfServer(args []string) bool {
	server := Guard{ArgsSum: d.ArgsSum}
	return server.OfServer(args)
}

// NoteChecked records that version has a hook for its databases, or has none of them.
func (d *Databases) NoteChecked(version string) {
	d.Unchecked = slices.DeleteFunc(slices.Clone(d.Unchecked), func(other string) bool { return other == version })
}

// NoteUnchecked records that version has databases without a hook, of which the library has to copy those at paths.
func (d *Databases) NoteUnchecked(version string, paths []string) {
	d.NoteChecked(version)
	d.Unchecked = append(d.Unchecked, version)
	d.Unchecked = d.Unchecked[max(0, len(d.Unchecked)-maxUnchecked):]

	for _, path := range paths {
		if !slices.Contains(d.Files(), path) {
			d.Paths = append(slices.Clip(d.Paths), []byte(path))
		}
	}
}
