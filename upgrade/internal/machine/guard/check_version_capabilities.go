package guard

import (
	"fmt"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/proccaps"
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
	process, err := proccaps.OfProcess()
	if err != nil {
		return nil
	}

	ignored, err := sysinfo.IgnoresCapabilities(p.Path)
	fileCanGrant := err == nil && !ignored && !process.NoGain
	if !fileCanGrant {
		return &Privileges{Permitted: process.Permitted}
	}
	return &Privileges{Permitted: process.Permitted, Attainable: process.Bounding}
}

// Expected returns the capabilities that the next process must have: the file capabilities of path that this process
// also had at Boot. The set is empty if either is unknown.
func (p *Privileges) Expected(path string) capabilities.Set {
	if p == nil {
		return 0
	}
	granted, err := capabilities.OfFile(path)
	if err != nil {
		return 0
	}
	return granted & p.Permitted
}

// lacks returns the expected capabilities that this process is missing, except those that its environment makes
// unattainable.
func (p *Privileges) lacks(expected capabilities.Set) capabilities.Set {
	if p == nil {
		return 0
	}
	attainable := expected & p.Attainable
	return attainable &^ p.Permitted
}

// selfCheck checks this process as the new binary of j. If a library that is too old has installed it, or it reports a
// different version than in its probe, or has lost capabilities, selfCheck describes that in a phrase that follows the
// version in a message. Otherwise it returns "".
func (s *Started) selfCheck(j journal.Journal) string {
	// The older library has not asked, so this refusal does not depend on automatic rollback being enabled.
	if installedByOlderLibrary(&j) {
		return features.InstallOldestFirst("cannot replace " + j.OldVersion + ", which")
	}

	if j.Guard == nil {
		return ""
	}
	if j.NewVersion != "" && s.Identity.Version != j.NewVersion {
		return fmt.Sprintf("reports version %q, not %q", s.Identity.Version, j.NewVersion)
	}
	if lost := s.Privileges.lacks(j.Guard.Capabilities); lost != 0 {
		return fmt.Sprintf("runs without %v, which the previous binary had", lost)
	}
	return ""
}
