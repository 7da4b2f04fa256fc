package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) stage() *cobra.Command {
	cmd := leaf("stage FILE", "Upload an archive and verify it on every member",
		`Upload FILE (a path, a URL, or - for standard input) and wait until every member
has verified it; "start" installs it. Staging the same archive again has no
effect. Another staged archive is replaced, after confirmation if another user
staged it. Ctrl-C discards a partial upload; after a complete upload, staging
continues.

A fleet only stores the archive of its target or rollback target, if that is
too old to be installed by an upgrade.`)
	cmd.ValidArgsFunction = cli.CompleteArchive
	cmd.RunE = t.verb(true, runStage)
	return cmd
}

func runStage(ctx context.Context, s *session, args []string) error {
	if len(args) != 1 {
		return usagef("give one FILE to stage")
	}
	file, c, before, err := s.openUpload(ctx, args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	if err := s.confirmReplaceStaged(ctx, c, file, &before); err != nil {
		return err
	}
	staged, err := s.send(ctx, c, file, before)
	if err != nil {
		return err
	}
	s.reporter.Doing("")
	s.printText(func(v term.View) []string {
		if staged.Stored || staged.Already && situation.Finished(&before) {
			return nil
		}
		if isBeingInstalled(&before, staged) {
			return []string{nextOfRun(v, &before)}
		}
		return []string{"Start it:  " + v.Hint("start")}
	})
	return nil
}

// openUpload opens the archive to upload, connects, and returns the archive, the client and the current status. It gets
// the server's size limit before reading the file. If the server is unreachable and the file is invalid, it reports the
// invalid file.
func (s *session) openUpload(ctx context.Context, name string) (file *archiveFile, c client, before api.Status, err error) {
	var unreached error
	file = &archiveFile{name: name}
	file.Archive, err = s.openArchive(ctx, name, func(size int64) error {
		if c == nil {
			c, before, unreached = s.begin(ctx, nil, "")
		} else { // again after a download, without another login
			before, unreached = c.Status(ctx)
		}
		return checkSize(size, &before)
	})
	if err == nil && unreached == nil {
		before, unreached = s.awaitRestart(ctx, c, before)
	}
	if err == nil && unreached != nil {
		file.Close()
	}
	if unreached != nil && (err == nil || ctx.Err() != nil) {
		err = unreached
	}
	return file, c, before, err
}

// isBeingInstalled reports whether the uploaded archive is the one that a run in progress is already installing.
func isBeingInstalled(before *api.Status, staged api.Staged) bool {
	return staged.Already && before.Status == string(tracking.Working) && before.Run != nil && before.Run.ID == staged.Run
}

// send uploads file with a progress display, waits until it is staged, and reports the result.
func (s *session) send(ctx context.Context, c client, file *archiveFile, before api.Status) (api.Staged, error) {
	s.onInterrupt("The upload is aborted, and the server discards it.")
	to := cmp.Or(term.Clean(before.ObservedBy), "the server")
	began := time.Now()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body := newUploadBody(file, func(sent int64) { s.reporter.Sending(sent, file.Size, to) }, cancel)
	defer body.stop()
	s.reporter.Sending(0, file.Size, to)
	staged, err := c.Stage(ctx, body, file.Size, httpapi.UploadOptions{
		Digest: file.Digest, Skip: s.runOptions.Skip, Forget: s.runOptions.Forget, Replace: file.replaces,
		FetchByWave: s.runOptions.Rollout.FetchByWave})
	if err != nil {
		if cause := context.Cause(ctx); isStall(cause) {
			return staged, cause
		}
		if ctx.Err() != nil && body.sentAll() {
			s.explainInterruptedUpload(ctx, c, file)
		}
		return staged, s.explainAlreadyStaged(ctx, c, err)
	}
	s.reporter.Doing("")
	if file.replaces != "" {
		s.done("replaced", notStartedText(&before), map[string]any{"run": file.replaces})
	}
	if body.sentAll() {
		s.done("uploaded",
			term.SizeText(file.Size)+" to "+to+" in "+term.TookText(body.took(began))+
				", sha256 "+term.ShortDigest(string(file.Digest), 6, 4),
			map[string]any{"bytes": file.Size, "digest": file.Digest, "to": before.ObservedBy})
	}
	version := staged.Release.Manifest.Version
	if staged.Stored {
		s.done("stored", term.Clean(version)+", for members that catch up or roll back; no upgrade is started",
			map[string]any{"digest": file.Digest, "version": version})
		return staged, nil
	}
	if staged.Already && s.cmd.Name() == "stage" {
		s.warnStaged(&before)
	}
	if !staged.FetchByWave {
		s.unused("every member has fetched the archive; plan shows why", "fetch-by-wave")
	}
	var lacking []api.StatusMember
	if before.Fleet != nil && !staged.FetchByWave && !staged.Already { // a fleet does not wait for every member
		if now, err := c.Status(ctx); err == nil && now.Status == string(tracking.Staged) {
			before.Members, lacking = splitByHolding(now.Members)
		}
	}
	text := stagedText(&before, staged, s.runOptions.Forget)
	if len(lacking) > 0 {
		text += "; not on " + screen.MemberIDs(&before, lacking)
	}
	s.done("staged", text, map[string]any{"run": staged.Run, "digest": file.Digest, "already": staged.Already,
		"version": staged.Release.Manifest.Version})
	return staged, nil
}

// Time limits for finding out the result of an interrupted upload.
const (
	leftLimit = 3 * time.Second
	leftAgain = 500 * time.Millisecond // the server may be just about to record it
)

// explainInterruptedUpload sets the interrupt message for an upload that was completely sent before Ctrl-C. It reads
// the status, because the servers continue staging the archive if they have recorded it.
func (s *session) explainInterruptedUpload(ctx context.Context, c client, file *archiveFile) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leftLimit)
	defer cancel()
	hint := func(words ...string) string { return s.tree.hint(s.cmd, words...) }
	s.onInterrupt("Whether the archive was staged is not known.", "Check:  "+hint("status"))
	s.reporter.Doing("checking the upload")
	for again := false; ; again = true {
		now, err := c.Status(ctx)
		if err != nil {
			return
		}
		status := tracking.Status(now.Status)
		switch ours := now.Run != nil && now.Run.Archive == string(file.Digest); {
		case ours && status == tracking.Staging:
			s.onInterrupt("The whole archive was sent, and the members continue staging it.",
				"Watch:  "+hint("status", "--watch"), "Remove it:  "+hint("unstage"))
			return
		case ours && status == tracking.Staged:
			s.onInterrupt("The whole archive was sent, and it is staged.", "Start it:  "+hint("start"), "Remove it:  "+hint("unstage"))
			return
		case ours && status == tracking.Working:
			s.onInterrupt("The upgrade to this archive continues.", "Watch it:  "+hint("status", "--watch"))
			return
		case again:
			s.onInterrupt("The upload is aborted, and the server discards it.")
			return
		}
		if wait.For(ctx, leftAgain) != nil {
			return
		}
	}
}

// stagedText describes the staged release and the members that verified it. It omits the members that staging does not
// wait for: the excluded ones in forgotten and, in a fleet, unreachable ones.
func stagedText(s *api.Status, staged api.Staged, forgotten []string) string {
	there := slices.DeleteFunc(slices.Clone(s.Members), func(m api.StatusMember) bool {
		return s.Fleet != nil && !m.Healthy || slices.Contains(forgotten, m.ID)
	})
	what := cmp.Or(term.Clean(staged.Release.Manifest.Version), term.ShortDigest(string(staged.Release.Archive), 6, 4))
	signed := "signature and digest checked"
	if staged.Release.Unsigned {
		signed = "digest checked, NOT signed"
	}
	switch {
	case isBeingInstalled(s, staged):
		return what + " is what run " + term.ShortRun(staged.Run) + " installs; nothing was staged again"
	case staged.Already && situation.Finished(s):
		return "every member runs " + what + "; nothing was staged again"
	case staged.FetchByWave:
		return what + " in the fleet's store, members fetch it by wave; " + signed
	case staged.Already:
		return what + " was staged before; " + signed
	case situation.Single(s):
		return what + "; " + signed
	case staged.Release.Unsigned:
		return "on " + screen.MemberIDs(s, there) + "; each checked the digest, NOT signed"
	}
	return "on " + screen.MemberIDs(s, there) + "; each checked signature and digest"
}

// splitByHolding separates the members that have the staged archive from those that do not.
func splitByHolding(members []api.StatusMember) (holding, lacking []api.StatusMember) {
	for _, m := range members {
		if m.Holds {
			holding = append(holding, m)
		} else {
			lacking = append(lacking, m)
		}
	}
	return holding, lacking
}

// confirmReplaceStaged marks file as replacing another archive that is staged but not started. If another user staged
// that archive, it asks for confirmation. The server refuses the replacement if the run starts meanwhile.
func (s *session) confirmReplaceStaged(ctx context.Context, c client, file *archiveFile, before *api.Status) error {
	run := before.Run
	if run == nil || before.Status != string(tracking.Staged) || run.Archive == string(file.Digest) || situation.IsRollback(run) {
		return nil
	}
	file.replaces = run.ID
	// The server may know the operator by another name, which only causes an unnecessary prompt.
	if run.StartedBy == "" || run.StartedBy == s.localUser() {
		return nil
	}
	if !s.yes && !s.interactive() { // a script must not replace a release that another user is about to start
		return s.explainAlreadyStaged(ctx, c, &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged})
	}
	text := notStartedText(before)
	return s.confirm(ctx, confirmation{
		consequences: []string{text + "."},
		question:     "Replace it? [y/N] ",
		ifDeclined:   "the other archive stays staged; check it:  " + s.tree.hint(s.cmd, "status"),
	})
}

// notStartedText describes the staged release in s: its version, who staged it, and that it was not started.
func notStartedText(s *api.Status) string {
	return screen.VersionText(s.Run.To) + " was staged" + screen.ByWhom(s.Run.StartedBy) + ", and not started"
}

// explainAlreadyStaged amends an AlreadyStaged refusal with who staged the other archive, and how to replace it. It
// returns other errors unchanged.
func (s *session) explainAlreadyStaged(ctx context.Context, c client, err error) error {
	var no *api.Refusal
	if ctx.Err() != nil || !errors.As(err, &no) || no.Reason != reasons.AlreadyStaged {
		return err
	}
	now, seen := c.Status(ctx)
	if seen != nil || now.Run == nil || situation.Idle(now) {
		return err
	}
	amended := *no
	by := ""
	if now.Run.StartedBy != "" {
		by = ", by " + term.Clean(now.Run.StartedBy)
	}
	amended.Message = screen.VersionText(now.Run.To) + " is staged already" + by
	if now.Status != string(tracking.Staged) {
		return &advised{&amended, "that upgrade is in progress; watch it:  " + s.tree.hint(s.cmd, "status", "--watch"), true}
	}
	amended.Message += ", and was not started"
	return &advised{&amended,
		"replace it with this archive:  " + s.tree.hint(s.cmd, "unstage") + " && " + s.tree.hint(s.cmd, s.words()...), true}
}
