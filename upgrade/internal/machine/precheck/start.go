package precheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// enabled checks that upgrades are not disabled on this server. Rollbacks are always allowed.
func (p Machine) enabled(context.Context) finding {
	if p.Disabled == nil || p.rollsBack() {
		return finding{Result: omitted}
	}
	return fails("Upgrades are disabled on this server.", p.Disabled.Error(),
		"Remove that cause, and restart the server.", "")
}

// archivePlatform checks that the release contains the server's binary for this platform.
func (p Machine) archivePlatform(context.Context) finding {
	if p.Release == nil {
		return notRun("there is no archive yet")
	}
	if f, ok := p.releaseBinary(); ok {
		return passes("%s, %s", f.Name, humanize.Bytes(f.Size))
	}

	names := p.names()
	var platforms []string // those for which the release has the binary
	for _, file := range p.Release.Files {
		isBinary := slices.Contains(names, path.Base(file.Name)) && file.Platform.OS != ""
		if isBinary && !slices.Contains(platforms, file.Platform.String()) {
			platforms = append(platforms, file.Platform.String())
		}
	}
	slices.Sort(platforms)

	seen := fmt.Sprintf("no %s for %s", strings.Join(names, " or "), p.Platform)
	if len(platforms) > 0 {
		seen += ", only for " + strings.Join(platforms, ", ")
	} else {
		seen += ", nor for any other platform"
	}
	return fails("The archive has no binary for this machine.", seen,
		fmt.Sprintf("Upload an archive that has bin/%s/%s.", p.Platform, names[len(names)-1]), "")
}

// binaryShared checks that no other server has locked the same binary. Processes that run it without a lock are
// subcommands, and do not count. Only a failure lists the machine's processes, which is costly, to name the server.
func (p Machine) binaryShared(context.Context) finding {
	if p.Lock == nil {
		return notRun("the binary is not locked: the server is not running, or its file system does not support locks")
	}

	shared, err := p.Lock.Shared()
	if err != nil {
		return notRun("%v", err)
	}
	if !shared {
		return passes("no other server has locked it")
	}

	seen := p.Program.Path + " is locked by another server"
	command := sysinfo.ShellLine("sudo", "fuser", "-v", p.Program.Path)
	if servers, _, _ := sysinfo.OthersRunning(p.Program.Info); len(servers) > 0 {
		seen += ": process " + pids(servers)
		command = sysinfo.ShellLine("ps", "-o", "pid,user,lstart,args", "-p", strings.ReplaceAll(pids(servers), " ", ""))
	}
	return fails("Another server runs from the same file.", seen,
		"Give each server a copy of the binary in a directory of its own, or stop the other one.", command)
}

// pids formats process IDs as a comma-separated list.
func pids(all []int) string {
	var s []string
	for _, n := range all {
		s = append(s, fmt.Sprint(n))
	}
	return strings.Join(s, ", ")
}

// The Check of a restart method is retried because it may fail temporarily, for example while an old process is
// exiting.
const (
	restartTries = 4
	restartPause = 200 * time.Millisecond
)

// restartMethod checks that a restart method is configured and that its own Check passes.
func (p Machine) restartMethod(ctx context.Context) finding {
	if p.Method.Restart == nil {
		return fails("The server cannot be restarted.", "no restart method is configured",
			"Configure one: exec in place, exit for a supervisor, or a command.", "")
	}
	if p.Method.Check == nil {
		return notRun("%s cannot be checked in advance", p.Method.Name)
	}

	err := p.checkMethod(ctx, func(err error) bool { return err == nil })
	if err == nil {
		return passes("%s", p.Method.Name)
	}

	_, statErr := os.Lstat(p.Program.Path)
	if errors.Is(err, fs.ErrNotExist) && errors.Is(statErr, fs.ErrNotExist) {
		return notRun("%s is missing, see binary-unchanged", p.Program.Path)
	}

	todo := "Fix the reported error, or configure another restart method."
	command := ""
	var fixable interface{ Fix() (text, command string) }
	if errors.As(err, &fixable) {
		todo, command = fixable.Fix()
	}
	return fails("The server cannot be restarted.", fmt.Sprintf("%s: %v", p.Method.Name, err), todo, command)
}

// checkMethod calls the restart method's Check up to restartTries times. It returns nil as soon as a result is
// acceptable, and otherwise the last error.
func (p Machine) checkMethod(ctx context.Context, acceptable func(error) bool) error {
	if p.rollsBack() {
		ctx = cutoff.Rollback(ctx)
	}
	for try := 1; ; try++ {
		err := p.Method.Check(ctx, p.Program.Path)
		if acceptable(err) {
			return nil
		}
		if try == restartTries || wait.For(ctx, restartPause) != nil {
			return err
		}
	}
}

// RestartFault returns why the restart method of this build cannot work, as the end of a sentence, or "" if no fault is
// known. A new binary with such a fault could not be upgraded again. It ignores problems that are temporary or would
// affect any build: an old process that is still running, a full disk, unreadable settings, and a Check that times out.
func (p Machine) RestartFault(ctx context.Context) string {
	if p.Method.Check == nil || slices.Contains(p.Skip, Restarts) {
		return ""
	}

	f := p.runWithTimeout(ctx, prereq{
		run:     p.restartFault,
		overdue: func(string) finding { return finding{} }, // a timeout shows no fault
	})
	if f.Result != api.Fail {
		return ""
	}
	return fmt.Sprintf("cannot be restarted (%s): %s", p.Method.Name, f.Seen)
}

// restartFault fails if the restart method's Check shows a fault of this build. Otherwise it returns the zero finding.
func (p Machine) restartFault(ctx context.Context) finding {
	err := p.checkMethod(ctx, clearsBuild)
	if err == nil || ctx.Err() != nil {
		return finding{}
	}
	return finding{Result: api.Fail, Seen: err.Error()}
}

// clearsBuild reports whether err, the result of a restart method's Check, is no fault of this build.
func clearsBuild(err error) bool {
	if err == nil {
		return true
	}
	var anyBuild interface{ Unstartable() }
	return errors.Is(err, restart.ErrDraining) || durable.IsNoSpace(err) || errors.As(err, &anyBuild)
}

// newBinaryStarts checks that the new binary starts and answers the probe.
func (p Machine) newBinaryStarts(ctx context.Context) finding {
	if p.Probe == nil {
		return notRun("the new binary is only probed during a run")
	}

	err := p.Probe(ctx)
	var other *MismatchError
	switch {
	case errors.As(err, &other):
		return fails("The binary in the archive does not match what the archive declares.", err.Error(), other.fix(), "")
	case err != nil && p.RollbackDigest != "":
		return fails("The previous binary does not start on this machine any more.", err.Error(),
			"Fix the error shown above, or install a release that starts.", "")
	case err != nil:
		return fails("The new binary does not start on this machine.", err.Error(),
			fmt.Sprintf("Fix the error shown above: its main has to begin with httpserver.New, "+
				"daemon.New or upgrade.Probe, and it has to be built for %s to match this machine (C library, "+
				"processor level). Then upgrade with the new archive.", p.Platform), "")
	}
	return passes("it started as a probe and answered")
}

// nextUpgrade checks that the new binary could itself be upgraded later, as far as its probe shows.
func (p Machine) nextUpgrade(ctx context.Context) finding {
	if p.DeadEnd != nil {
		if why := p.DeadEnd(ctx); why != "" {
			return fails("The new binary could not be upgraded again.", "it "+why,
				"Have the maintainer publish a corrected release. If the change is intended, skip this check.", "")
		}
	}
	return finding{Result: omitted}
}

// withdrawn checks that the update feed has not withdrawn the release.
func (p Machine) withdrawn(context.Context) finding {
	if p.Release == nil {
		return notRun("there is no archive yet")
	}
	if why := p.Withdrawn(p.Release.Manifest.Version); why != "" {
		return fails("The maintainer has withdrawn this release.", why, "Install another release. To install this one anyway, skip this check.", "")
	}
	return passes("as of the last poll of the feed")
}

// failedBefore checks that the binary to be installed has not already been rolled back on this machine.
func (p Machine) failedBefore(context.Context) finding {
	todo := "Build another release. If the binary did not cause the failure, skip this check."
	next := p.RollbackDigest
	switch {
	case next != "":
		todo = "Install a release that works. If the binary did not cause the failure, skip this check."
	case p.Release == nil:
		return notRun("there is no archive yet")
	default:
		f, ok := p.releaseBinary()
		if !ok {
			return notRun("the archive has no binary for this machine")
		}
		next = f.Digest
	}

	if len(p.Failed) == 0 {
		return passes("no binary was rolled back here")
	}
	for _, was := range slices.Backward(p.Failed) {
		if was.Program == next {
			return fails("The new binary was rolled back here before.", fmt.Sprintf("%s %s", was.Version, was.Why),
				todo, "")
		}
	}
	return passes("%s", next)
}

// MismatchError is the error for a new binary whose answer to the probe does not match its archive.
type MismatchError struct {
	Err              error
	Answer           api.Answer
	Product, Version string // as declared in the manifest
}

func (e *MismatchError) Error() string { return e.Err.Error() }
func (e *MismatchError) Unwrap() error { return e.Err }

// fix returns advice for the operator, depending on which property of the binary is wrong.
func (e *MismatchError) fix() string {
	const again = " Then upgrade with the new archive."
	switch {
	case e.Answer.Product != e.Product:
		return fmt.Sprintf("Pack the binary of %s, or set that product in the Identity that it passes to upgrade.Probe.", e.Product) + again
	case e.Version != "" && !version.Same(e.Answer.Version, e.Version):
		return fmt.Sprintf("Build it as version %s (-ldflags, if its version is a variable), or pack it with its "+
			"actual version: upgrade pack --version %s.", e.Version, sysinfo.ShellLine(e.Answer.Version)) + again
	case e.Answer.OS != runtime.GOOS || e.Answer.Arch != runtime.GOARCH:
		return fmt.Sprintf("Put a binary built for that platform under bin/%s/%s.", runtime.GOOS, runtime.GOARCH) + again
	}
	return "First install an intermediate release that is compatible with both the running binary and the new one."
}
