package swap

import (
	"fmt"
	"io/fs"
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// CheckCompanions validates the names of the companions of p, the files that are replaced together with it. Each must
// be a plain file name that differs from p and from the others.
func CheckCompanions(p binfile.Program, names []string) error {
	for i, name := range names {
		switch {
		case !plainName(name):
			return fmt.Errorf("companion %q is not the plain name of a file: %w", name, fs.ErrInvalid)
		case name == p.Base() || slices.Contains(names[:i], name):
			return fmt.Errorf("companion %q is named twice: %w", name, fs.ErrInvalid)
		}
	}
	return nil
}

// ValidCompanions filters the names of the files that are replaced together with the binary p, dropping duplicates and
// invalid names.
func ValidCompanions(p binfile.Program, names []string) (valid []string) {
	for _, name := range names {
		if more := append(valid, name); CheckCompanions(p, more) == nil {
			valid = more
		}
	}
	return valid
}
