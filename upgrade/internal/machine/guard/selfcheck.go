package guard

import (
	"fmt"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Privileges holds the Linux capabilities of this process at Boot, before the application may have dropped any.
type Privileges struct {
	Permitted  capabilities.Set
	Attainable capabilities.Set // capabilities that a file could grant, given how the process was started
}

// PrivilegesOf returns the capabilities of this process, which runs the binary p, or nil if they are unknown.
func PrivilegesOf(p binfile.Program) *Privileges {
	now, err := capabilities.OfProcess()
	if err != nil {
		return nil
	}
	r := &Privileges{Permitted: now.Permitted, Attainable: now.Bounding}
	if ignored, err := sysinfo.IgnoresCapabilities(p.Path); err != nil || ignored || now.NoGain {
		r.Attainable = 0
	}
	return r
}

// Expected returns the capabilities that the next process must have: the file capabilities of path that this process
// also had at Boot. The set is empty if either is unknown.
func (r *Privileges) Expected(path string) capabilities.Set {
	if r == nil {
		return 0
	}
	of, err := capabilities.OfFile(path)
	if err != nil {
		return 0
	}
	return of & r.Permitted
}

// lacks returns the expected capabilities that this process is missing, except those that its environment makes
// unattainable.
func (r *Privileges) lacks(expected capabilities.Set) capabilities.Set {
	if r == nil {
		return 0
	}
	return expected & r.Attainable &^ r.Permitted
}

// unfit checks this process as the new binary of j. If it reports a different version than in its probe or has lost
// capabilities, unfit describes that in a phrase that follows the version in a message. Otherwise it returns "".
func (s *Started) unfit(j journal.Journal) string {
	if j.Guard == nil {
		return ""
	}
	if v := s.Identity.Version; v != j.NewVersion && j.NewVersion != "" {
		return fmt.Sprintf("reports version %q, not %q", v, j.NewVersion)
	}
	if lost := s.Privileges.lacks(j.Guard.Capabilities); lost != 0 {
		return fmt.Sprintf("runs without %v, which the previous binary had", lost)
	}
	return ""
}
