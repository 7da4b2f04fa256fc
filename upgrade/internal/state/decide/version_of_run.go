package decide

import (
	"strings"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// RunVersion returns the version that the run installs, or "" while that is unknown. For an archive without
// manifest.json, the version comes from probing the new binary at the start. If the run does not have that
// result, it is taken from a member that is done.
func (v *View) RunVersion() string {
	if v.Run.Archive.Version != "" {
		return v.Run.Archive.Version
	}
	for _, m := range v.Members {
		if result := v.TurnResult(string(m.ID)); result != nil && result.State == tracking.Done {
			return result.Version
		}
	}
	return ""
}

// Title returns the product and version of a for messages, or only the product if the version is unknown.
func Title(a runstate.Archive) string { return strings.TrimSpace(a.Product + " " + a.Version) }

// AnyRuns reports whether a member is known to run that version.
func (v *View) AnyRuns(version string) bool {
	return version != "" && v.anyMember(func(id string) bool { return v.RunningVersion(id) == version })
}

// TargetVersion returns the version that this run installs on member.
func (v *View) TargetVersion(member string) string {
	if c := v.CheckResult(member); c != nil && c.Version != "" {
		return c.Version
	}
	return v.RunVersion()
}
