package precheck

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A Grant is the capabilities that a process owes to its file. They belong to that file, so a package that replaces it,
// or a chown, removes them. A restart hides the loss, because it inherits the sockets; the next ordinary start fails.
type Grant struct {
	set  capabilities.Set
	text string // all capabilities of the file, for setcap
}

// GrantOf returns what the file at path has granted to this process. Call it at the start, before the file can change.
// gained is the capabilities of the file that have taken effect, and start describes the process.
func GrantOf(path string, gained capabilities.Set, start *startup.Privileges) Grant {
	if start == nil || start.UID == 0 {
		return Grant{}
	}

	// Executing a file with capabilities clears the ambient set. What a supervisor has put there remains inheritable.
	bySupervisor, _ := strconv.ParseUint(start.Inheritable, 16, 64)
	text, _ := capabilities.Text(path)
	return Grant{set: gained &^ capabilities.Set(bySupervisor), text: text}
}

// KeepsCapabilities returns an *api.Refusal if the binary has lost capabilities that this process owes to it. This is a
// part of the check next-start, and is skipped with it.
func (p Machine) KeepsCapabilities(ctx context.Context) error {
	if slices.Contains(p.Skip, api.CheckNextStart) {
		return nil
	}
	q := p.prereq(api.CheckNextStart)
	q.run = p.keepsCapabilities
	return Refuse([]api.Check{p.check(ctx, q)})
}

// keepsCapabilities checks that the binary still has the file capabilities in p.Grant, which this process got from it
// at startup.
func (p Machine) keepsCapabilities(context.Context) finding {
	path := p.Program.Path
	if p.Grant.set == 0 {
		return passes("the server has no capabilities from %s", path)
	}
	currentSet, err := capabilities.OfFile(path)
	if err != nil {
		return notRun("%v", err)
	}

	currentText, _ := capabilities.Text(path)
	lost := p.Grant.set &^ currentSet
	setcapArgument := p.Grant.text // for the command that repairs the file

	// A file raises its capabilities at exec only if it has the effective flag.
	if isEffective(currentText) {
		// The file's current capabilities work. setcap replaces them all, so the repair command must repeat them.
		setcapArgument = currentText + " " + setcapArgument
	} else if isEffective(p.Grant.text) {
		// The file has lost the flag since startup, so it raises none of the granted capabilities.
		lost = p.Grant.set
	}
	if lost == 0 {
		return passes("%s still has %v", path, p.Grant.set)
	}

	return fails("The binary has lost file capabilities that the server was started with.",
		path+" no longer grants "+lost.String(),
		"Set them again, also in whatever installs that file. Skip "+api.CheckNextStart+" if a start no longer needs them.",
		sysinfo.ShellLine("sudo", "setcap", setcapArgument, path))
}

// isEffective reports whether a file with the capabilities in text raises them when it is executed. A file has one such
// flag for all of them.
func isEffective(text string) bool { return strings.Contains(text, "=e") }
