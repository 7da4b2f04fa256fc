package guard

import (
	"fmt"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Rights are what the process of this program had of capabilities at Boot: later
// ones may have been given up.
type Rights struct {
	Permitted  capabilities.Set
	Attainable capabilities.Set // that its file can give it, where and as it was started
}

// RightsOf are those of this process; nil where they are not known.
func RightsOf(p binfile.Program) *Rights {
	now, err := capabilities.OfProcess()
	if err != nil {
		return nil
	}
	r := &Rights{Permitted: now.Permitted, Attainable: now.Bounding}
	if ignored, err := sysinfo.IgnoresCapabilities(p.Path); err != nil || ignored || now.NoGain {
		r.Attainable = 0
	}
	return r
}

// Expected are the capabilities that a next program is to have whose file has
// those of the file at path: as far as this one had them itself. None if it is not
// known, or the file has none.
func (r *Rights) Expected(path string) capabilities.Set {
	if r == nil {
		return 0
	}
	of, err := capabilities.OfFile(path)
	if err != nil {
		return 0
	}
	return of & r.Permitted
}

// lacks are those of the expected capabilities that this process has not, and its
// surroundings are no reason for it.
func (r *Rights) lacks(expected capabilities.Set) capabilities.Set {
	if r == nil {
		return 0
	}
	return expected & r.Attainable &^ r.Permitted
}

// unfit says what is wrong with this process however long it lives, if its
// program is the new one of j: it is not the version that it said when it was
// probed, or has lost capabilities. It is the end of a sentence that begins with
// the version, "" if there is nothing.
func (s *Started) unfit(j journal.Journal) string {
	if j.Guard == nil {
		return ""
	}
	if v := s.Identity.Version; v != j.NewVersion && j.NewVersion != "" {
		return fmt.Sprintf("reports version %q, not %q", v, j.NewVersion)
	}
	if lost := s.Rights.lacks(j.Guard.Capabilities); lost != 0 {
		return fmt.Sprintf("runs without %v, which the previous binary had", lost)
	}
	return ""
}
