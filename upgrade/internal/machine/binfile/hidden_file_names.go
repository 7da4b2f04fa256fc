package binfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// siblingPath returns the path of the hidden file ".NAME.suffix" next to the binary p. Such names depend only on the
// binary's path, because Boot runs before any configuration is read, and a sudoers rule must be able to name the file.
func siblingPath(p Program, suffix string) string {
	return filepath.Join(p.Dir(), "."+p.Base()+"."+suffix)
}

// NextPath returns the path at which the new binary is prepared, and PreviousPath the path at which the replaced binary
// is kept.
func (p Program) NextPath() string { return siblingPath(p, "upgrade") }

func (p Program) PreviousPath() string { return siblingPath(p, "previous") }

// JournalPath returns the path of the journal, which holds this machine's upgrade state.
func JournalPath(p Program) string { return statePath(p, "upgrade.json") }

// SparePath returns the path of the file that reserves space for the journal on a full disk.
func SparePath(p Program) string { return statePath(p, "upgrade.json.spare") }

// ProbePath returns the path from which a new binary is started to query its version.
func ProbePath(p Program) string { return statePath(p, "probe") }

// OutputPath returns the path of the file that locates a new binary's log output; see package crashlog.
func OutputPath(p Program) string { return statePath(p, "output") }

// StartedPath returns the path of the file that leads commands to the server; see package offline.
func StartedPath(p Program) string { return statePath(p, "started") }

// StartLockPath returns the path of the lock file with which the put-back command delays starts of the server.
func StartLockPath(p Program) string { return statePath(p, "upgrade.lock") }

// OldPath returns the path prefix of the status files written by old processes that keep running after a hand-over.
func OldPath(p Program) string { return statePath(p, "old.") }

// DataPath returns the path prefix of the file that records where the application's data is. It is also the directory
// for data copies that cannot be stored with the data.
func DataPath(p Program) string { return statePath(p, "data") }

// Original maps the path of a previous, kept, prepared or probed binary, such as ".NAME.previous", to the path of the
// installed binary. It returns any other path unchanged.
func Original(path string) string {
	dir, name := filepath.Split(path)
	hidden, isHidden := strings.CutPrefix(name, ".")
	if !isHidden {
		return path
	}

	for _, suffix := range []string{".previous", ".previous.next", ".upgrade", ".probe"} {
		if original, found := strings.CutSuffix(hidden, suffix); found && original != "" {
			return filepath.Join(dir, original)
		}
	}

	// A kept binary is named ".NAME.kept.VERSION@DIGEST".
	original, version, isKept := strings.Cut(hidden, "."+keptPrefix)
	if isKept && original != "" && strings.Contains(version, "@") {
		return filepath.Join(dir, original)
	}
	return path
}

// StateDir returns the optional directory for the journal and other files that the server writes itself. An operator
// creates it if a privileged helper installs binaries and the server cannot write to their directory.
func StateDir(p Program) string { return siblingPath(p, "upgrade.d") }

// DefaultJournalPath returns the path that the journal has when [StateDir] does not exist.
func DefaultJournalPath(p Program) string { return siblingPath(p, "upgrade.json") }

// statePath returns the path of a file that the server, rather than the Replacer, writes. The file is in [StateDir] if
// that directory exists, and otherwise next to the binary.
func statePath(p Program, suffix string) string {
	if p.Path != "" {
		dir := StateDir(p)
		if info, err := os.Lstat(dir); err == nil && info.IsDir() {
			return filepath.Join(dir, suffix)
		}
	}
	return siblingPath(p, suffix)
}

// KeptPath returns the temporary second name of the installed binary, which Commit renames to PreviousPath. Until then
// the older previous binary stays untouched, in case of a Discard.
func KeptPath(p Program) string { return siblingPath(p, "previous.next") }

// ListPath returns the path of the list of files that are prepared for installation.
func ListPath(p Program) string { return siblingPath(p, "upgrade.list") }

// RetiredPath returns the temporary path of the list of files prepared for installation. The list is there while it is
// being written or its files are being removed, so that incomplete files are never installed after a crash.
func RetiredPath(p Program) string { return siblingPath(p, "upgrade.list.new") }

// DamagePath returns the path of the file that marks the server's replica as damaged; see package integrity.
func DamagePath(p Program) string { return statePath(p, "damaged") }

// ApplyingPath returns the path of the file that shows whether the last voter is in Apply; see journal.Escape.
func ApplyingPath(p Program) string { return statePath(p, "applying") }

// ClearDamage removes the file that marks the server's replica as damaged, after a repair. It reports whether the file
// existed.
func ClearDamage(p Program) (found bool, err error) {
	if err = os.Remove(DamagePath(p)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, err
}
