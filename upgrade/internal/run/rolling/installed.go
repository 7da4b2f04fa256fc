package rolling

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// This file has the parts of a restart into the installed file: the binary that a package has put at the server's path.

// readableInterval is the time between two calls of the Readable hook in a new process.
const readableInterval = 2 * time.Second

// startLink returns the path by which the server was started, if that leads to its binary, and otherwise "".
func startLink(s *guard.Started) string {
	if !s.Booted || len(s.Start.Args) == 0 {
		return ""
	}
	path := s.Start.Args[0]
	if filepath.Base(path) == path {
		path, _ = exec.LookPath(path)
	} else if !filepath.IsAbs(path) {
		path = filepath.Join(s.Start.Dir, path)
	}
	if to, _ := filepath.EvalSymlinks(path); to != s.Program.Path {
		return ""
	}
	return path
}

// observeFile adds what this member knows of its installed file to local. turn is the current turn, of any member.
func (r *Restarter) observeFile(ctx context.Context, local *decide.LocalRestart, turn *tracking.Turn) {
	local.File = r.file
	local.UpToDate = r.c.Binaries.AtPath(ctx) == ""

	digest := cmp.Or(turn.Digest, r.file.Digest)
	if r.c.Started.Barrier().RaisedBy(archive.Digest(digest)) {
		local.NoWayBack = digest
	}
}

// replacePackage is the remedy for an installed file that would not start.
const replacePackage = "install a package that works, before anything else restarts the server"

// inspect describes the installed file, and returns a refusal unless this member may start it. known is an earlier
// result, which saves the probe if the file is unchanged. A readable file has its digest set even after a refusal.
func (r *Restarter) inspect(ctx context.Context, allowOlder bool,
	known decide.InstalledFile) (decide.InstalledFile, error) {
	started := r.c.Started
	installedDigest, err := r.c.Binaries.InstalledDigest(ctx)
	runningDigest, _ := started.Program.Digest(ctx)
	file := decide.InstalledFile{Digest: string(installedDigest), Version: started.Identity.Version}
	if err != nil { // from InstalledDigest
		return file, r.refuseFile(reasons.WrongDigest, "is not readable: "+err.Error(), replacePackage)
	}

	if err := r.checkStartLink(); err != nil {
		return file, err
	}

	// Only a file that is new to this member needs a probe.
	if installedDigest == runningDigest {
		return file, nil
	}
	if file.Digest == known.Digest { // an earlier call has probed this file
		return known, nil
	}
	probed, err := guard.AskInstalled(ctx, started, r.c.ProbeTimeout)
	if err != nil {
		return file, r.refuseFile(reasons.PrerequisiteFailed, "cannot be used: "+err.Error(), replacePackage)
	}
	file.Version = probed.Version
	if features.TooOld(features.LibraryOf(probed.Features)) {
		text := features.InstallOldestFirst("has version " + file.Version + ", which")
		return file, r.refuseFile(reasons.EarlierVersion, text, "install a newer package, or "+bySupervisor)
	}
	return file, r.checkNewFile(ctx, file, allowOlder)
}

// checkStartLink returns a refusal if the path by which the server was started, perhaps a symbolic link, no longer
// leads to its binary.
func (r *Restarter) checkStartLink() error {
	if r.link == "" {
		return nil
	}
	target, _ := filepath.EvalSymlinks(r.link)
	if target == r.c.Started.Program.Path {
		return nil
	}
	return r.refuseFile(reasons.WrongDigest,
		"was started as "+r.link+", which now leads to "+cmp.Or(target, "no file"),
		"replace the file rather than a link to it; or restart through your supervisor, one member at a time")
}

// checkNewFile returns a refusal unless this member may switch to the installed file, which has passed its probe.
func (r *Restarter) checkNewFile(ctx context.Context, file decide.InstalledFile, allowOlder bool) error {
	started := r.c.Started
	ownVersion := started.Identity.Version
	order, _ := version.Compare(file.Version, ownVersion)
	older := order < 0

	if err := r.checkData(ctx, file, older, allowOlder); err != nil {
		return r.refuseFile(reasons.DataNotReadable, "has version "+file.Version+", but "+err.Error(),
			"install "+ownVersion+" or a newer version")
	}
	if older && !allowOlder {
		return r.refuseFile(reasons.Downgrade, "has version "+file.Version+", which is older than "+ownVersion,
			"install a newer package, or use restart --installed --allow-downgrade")
	}

	// The new binary may call NoWayBack, which writes a barrier file to the upgrade directory.
	dir := started.Barrier().Dir
	if dir == "" || durable.Writable(dir) != nil {
		return r.refuseFile(reasons.PrerequisiteFailed,
			"could not record NoWayBack in the upgrade directory, "+cmp.Or(dir, "since there is none"),
			"make that directory writable; an application with its own archive store names it in Config.StoreDir")
	}
	return nil
}

// refuseFile returns a refusal to start the installed file. text follows the file's name in the message.
func (r *Restarter) refuseFile(reason, text, remedy string) error {
	return &api.Refusal{Kind: api.NotReady, Reason: reason, Member: r.c.Self,
		Message: r.c.Started.Program.Path + " on " + r.c.Self + " " + text, Remedy: remedy}
}

// checkData returns why the installed file must not use the data, or nil. Only an older version is put to the Readable
// hook, whose answer replaces an earlier objection. The file of that objection is removed only if allowOlder is set,
// since the older version could start without it.
func (r *Restarter) checkData(ctx context.Context, file decide.InstalledFile, older, allowOlder bool) error {
	b := r.c.Started.Barrier()
	digest := archive.Digest(file.Digest)
	if older {
		if why, _ := r.c.Checker.AskReadable(ctx, file.Version); why != "" {
			return errors.New(why)
		}
		if !allowOlder {
			return b.Check(file.Version, digest, barrier.NoWayBack)
		}
		if b.Check(file.Version, digest, barrier.Unreadable) != nil {
			_ = os.Remove(filepath.Join(b.Dir, barrier.Unreadable)) // the next check reports a file that has stayed
		}
	}
	return b.Check(file.Version, digest)
}

// checkUnchanged returns a refusal unless the installed file is the one that was probed.
func (r *Restarter) checkUnchanged(ctx context.Context, probed string) error {
	if digest, _ := r.c.Binaries.InstalledDigest(ctx); string(digest) == probed {
		return nil
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.WrongDigest, Member: r.c.Self,
		Message: r.c.Started.Program.Path + " has changed since it was probed",
		Remedy:  "let the installation finish; then run restart --installed again"}
}

// checkSkippable checks the health of this member, which already runs its installed file and would be skipped. That
// keeps a repeated command from spreading a bad package. It sets r.failure if the member is not ready, and returns a
// wait while this process is younger than MinHealthy.
func (r *Restarter) checkSkippable(ctx context.Context, current *tracking.Restart) *tracking.Waiting {
	if slices.Contains(current.Overrides, precheck.ServerReady) {
		return nil
	}

	if r.exitedWhileSoaking(current) {
		r.failSkippable(ctx, "it keeps exiting")
		return nil
	}

	if time.Since(r.c.Started.At) < current.Rules.MinHealthy {
		r.soaking = true
		return r.waiting(reasons.Soaking, "already runs its file, but has only just started", "nothing")
	}
	if err := r.c.Health.Ready(ctx); err != nil {
		r.failSkippable(ctx, err.Error())
	}
	return nil
}

// exitedWhileSoaking reports whether an earlier process exited while it waited for MinHealthy. That is so if the turn
// shows such a wait, but this process has not reported one.
func (r *Restarter) exitedWhileSoaking(current *tracking.Restart) bool {
	reported := current.Turn.Waiting
	return reported != nil && reported.Reason == reasons.Soaking && !r.soaking
}

// failSkippable sets r.failure for a member that already runs its file, and is not ready for the reason why. It does
// nothing if ctx is done, since that may be the cause.
func (r *Restarter) failSkippable(ctx context.Context, why string) {
	if ctx.Err() != nil {
		return
	}
	r.failure = r.waiting(reasons.ServerNotReady, skippedUnready+why, fixSkippedUnready(r.c.Self))
}

// skippedUnready describes a member that the restart would skip if it were ready. The cause follows it.
const skippedUnready = "already runs its file, and is not ready: "

// fixSkippedUnready returns the remedy for such a member.
func fixSkippedUnready(id string) string {
	return "look at the log of " + id + "; install a package that works, or fix its settings and restart it by name"
}

// recordReadable stores whether the version from, which this process has replaced, could still read the data.
func (r *Restarter) recordReadable(ctx context.Context, v *decide.View, from string) {
	if order, _ := version.Compare(from, v.Local.Version); order > 0 || time.Since(r.readableAt) < readableInterval {
		return
	}
	why, known := r.c.Checker.AskReadable(ctx, from)
	r.readableAt = time.Now()
	if !known {
		return
	}
	if err := r.c.Started.Barrier().Set(barrier.Unreadable, v.Local.Version, archive.Digest(v.Local.Digest), why); err != nil {
		r.c.Log.Warn("cannot record whether the previous version can read the data", "error", err)
	}
}

// guardData returns ctx with a check that keeps this process from resuming after a hand-over if its successor has made
// the data unreadable for it. The check looks for a barrier file. Since the successor may crash before it writes one,
// the check also asks this process's Readable hook.
func (r *Restarter) guardData(ctx context.Context, v *decide.View) context.Context {
	ownVersion := v.Local.Version
	ownDigest := archive.Digest(v.Local.Digest)
	barriers := r.c.Started.Barrier()
	barriers.From = ownDigest // the check may write a barrier file on behalf of the successor

	// A hook that objects even before the restart does not know this version, so its later answer would mean nothing.
	objectionBefore, _ := r.c.Checker.AskReadable(ctx, ownVersion)

	resumable := func(dataOpen bool) error {
		if err := barriers.Check(ownVersion, ownDigest); err != nil {
			return err
		}
		if !dataOpen || objectionBefore != "" { // the hook cannot be asked, or does not know this version
			return nil
		}

		why, known := r.c.Checker.AskReadable(context.WithoutCancel(ctx), ownVersion)
		if !known || why == "" {
			return nil
		}

		// The hook objects only now, so write the barrier file for the successor, whose binary is r.file.
		markErr := barriers.Set(barrier.Unreadable, r.file.Version, archive.Digest(r.file.Digest), why)
		return errors.Join(errors.New(why), markErr)
	}
	return linger.With(ctx, func(h *linger.Hooks) { h.Resumable = resumable })
}

// describeHolders returns the end of a sentence that names the members whose installed file has digest. failed is the
// member on which that file has failed, and is named even if it does not answer.
func (r *Restarter) describeHolders(ctx context.Context, v decide.View, digest, failed string) string {
	if digest == "" || v.Standalone() {
		return ""
	}
	v.Reports = map[string]runstate.Report{} // Versions writes to it
	answers := r.c.Peers.Versions(ctx, &v)

	var holders, unknown []string
	for _, member := range v.Members {
		id := string(member.ID)
		report := answers[id]
		if id == v.Self {
			report, _ = r.c.Report(ctx)
		}

		answered := report.Member != ""
		switch {
		case report.Installed == digest:
			holders = append(holders, id)
		case !answered && id == failed:
			holders = append(holders, id)
		case !answered:
			unknown = append(unknown, id)
		}
	}

	text := "; that file is installed on " + cmp.Or(strings.Join(holders, " "), "no member that answers")
	if len(unknown) > 0 {
		text += ", and possibly on " + strings.Join(unknown, " ")
	}
	return text
}

// checkPath returns a refusal unless the file at the member's path is its running binary, or another one that want is
// meant to start.
func checkPath(report *peerapi.Report, want *tracking.Restart) error {
	unchanged := report.AtPath == "" && report.ProgramPath != ""
	replaced := report.AtPath == api.AtPathOther
	startsReplacement := want.Installed && replaced
	if unchanged || startsReplacement {
		return nil
	}

	var remedy string
	switch {
	case !report.Packaged:
		remedy = "restore " + report.Version + " at that path; a restart must not change the version"
	case replaced:
		remedy = "to start that file, run restart --installed"
	default:
		remedy = "install the package again"
	}

	text := "runs a binary that is no longer the file " + report.ProgramPath
	if report.AtPath == api.AtPathNone {
		text = "cannot restart: the file " + report.ProgramPath + " is missing"
	}
	return refuseMember(report, api.NotReady, reasons.WrongDigest, text, remedy)
}
