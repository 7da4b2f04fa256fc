package upgradecmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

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
	cmd.RunE = t.verb(jsonLines, runStage)
	return cmd
}

func runStage(ctx context.Context, s *session, args []string) error {
	if len(args) != 1 {
		return usagef("give one FILE to stage")
	}
	file, c, before, err := s.openUpload(ctx, args[0], s.openArchive)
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
	s.printText(func(v term.View) []string { return nextAfterStage(v, &before, staged) })
	return nil
}

// nextAfterStage returns the command to suggest after an upload, or nil if there is nothing to start or watch.
func nextAfterStage(v term.View, before *api.Status, staged api.Staged) []string {
	alreadyInstalled := staged.Already && situation.Finished(before)
	if staged.Stored || alreadyInstalled {
		return nil
	}
	if isBeingInstalled(before, staged) {
		return []string{nextOfRun(v, before)}
	}
	return []string{"Start it:  " + v.Hint("start")}
}

// openUpload opens the archive to upload, connects, and returns the archive, the client and the current status.
func (s *session) openUpload(ctx context.Context, name string,
	open archiveOpener) (*archiveFile, client, api.Status, error) {
	// open calls admit with the file's size. That call connects, and stores its results in server.
	server := &uploadServer{s: s}
	admit := func(size int64) error { return server.admit(ctx, size) }
	opened, fileErr := open(ctx, name, admit)
	c := server.c
	before := server.status
	serverErr := server.err

	file := &archiveFile{Archive: opened, name: name}
	if fileErr != nil {
		// An interrupt of the request to the server also stops the reading of the file, so the file is not at fault.
		if serverErr != nil && ctx.Err() != nil {
			return file, c, before, serverErr
		}
		return file, c, before, fileErr // an invalid file takes precedence over a failed request
	}

	// The file is valid. If the server has responded, wait for the end of any rolling restart.
	if serverErr == nil {
		before, serverErr = s.awaitRestart(ctx, c, before)
	}
	if serverErr != nil {
		file.Close()
	}
	return file, c, before, serverErr
}

// An uploadServer is the connection to the server that will receive an archive, made while that archive is opened.
type uploadServer struct {
	s      *session
	c      client     // nil until connected
	status api.Status // from the latest request
	err    error      // of the latest request
}

// admit reads the server's status, and refuses an archive whose size exceeds the server's limit. It stores a failed
// request in u.err instead of returning it, so that the archive is still read if the server is unreachable.
func (u *uploadServer) admit(ctx context.Context, size int64) error {
	if u.c == nil {
		u.c, u.status, u.err = u.s.begin(ctx, nil, "")
	} else { // a second call, after a download; reuse the client, to avoid another login
		u.status, u.err = u.c.Status(ctx)
	}
	return checkSize(size, &u.status)
}

// isBeingInstalled reports whether the uploaded archive is the one that a run in progress is already installing.
func isBeingInstalled(before *api.Status, staged api.Staged) bool {
	inProgress := before.Status == string(tracking.Working) && before.Run != nil
	return staged.Already && inProgress && before.Run.ID == staged.Run
}

// send uploads file with a progress display, waits until it is staged, and reports the result.
func (s *session) send(ctx context.Context, c client, file *archiveFile, before api.Status) (api.Staged, error) {
	s.onInterrupt("The upload is aborted, and the server discards it.")
	server := cmp.Or(term.Clean(before.ObservedBy), "the server")
	began := time.Now()

	// The request body calls cancel if the upload stalls.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	showProgress := func(sent int64) { s.reporter.Sending(sent, file.Size, server) }
	body := newUploadBody(file, showProgress, cancel)
	defer body.stop()

	showProgress(0)
	staged, err := c.Stage(ctx, body, file.Size, httpapi.UploadOptions{
		Digest:      file.Digest,
		Skip:        s.runOptions.Skip,
		Forget:      s.runOptions.Forget,
		Replace:     file.replaces,
		FetchByWave: s.runOptions.Rollout.FetchByWave,
	})
	if err != nil {
		if cause := context.Cause(ctx); isStall(cause) { // the body has cancelled the request
			return staged, cause
		}
		if ctx.Err() != nil && body.sentAll() { // the server may still stage an archive that it has received in full
			s.explainInterruptedUpload(ctx, c, file)
		}
		return staged, s.explainAlreadyStaged(ctx, c, err)
	}

	s.reporter.Doing("")
	if file.replaces != "" {
		s.done("replaced", notStartedText(&before), map[string]any{"run": file.replaces})
	}
	if body.sentAll() { // a server that has the archive already may answer without reading it
		text := term.SizeText(file.Size) + " to " + server + " in " + term.SpanText(body.took(began)) +
			", sha256 " + term.ShortDigest(string(file.Digest), 6, 4)
		s.reporter.Done(screen.Step{
			Word:    "uploaded",
			Text:    text,
			Fields:  map[string]any{"bytes": file.Size, "digest": file.Digest, "to": before.ObservedBy},
			LogOnly: s.cmd.Name() != "stage", // in a deploy, the line about staging implies the upload
		})
	}
	s.reportStaged(ctx, c, file, before, staged)
	return staged, nil
}

// reportStaged prints what the server has done with the uploaded file, and which members have it. before is the status
// before the upload.
func (s *session) reportStaged(ctx context.Context, c client, file *archiveFile, before api.Status, staged api.Staged) {
	version := staged.Release.Manifest.Version
	if staged.Stored {
		s.done("stored", term.Clean(version)+", for members that catch up or roll back; no upgrade is started",
			map[string]any{"digest": file.Digest, "version": version})
		return
	}

	// Staging an archive again does not change its --reason. "upgrade FILE" needs no warning, since it goes on to pass
	// the reason with its start request.
	if staged.Already && s.cmd.Name() == "stage" {
		s.warnStaged(&before)
	}

	// If the members have fetched the archive at once, the server has ignored any --fetch-by-wave flag.
	if !staged.FetchByWave {
		s.warnUnused("every member has fetched the archive; plan shows why", "fetch-by-wave")
	}

	s.done("staged", s.stagedWhereText(ctx, c, before, staged), map[string]any{
		"run":     staged.Run,
		"digest":  file.Digest,
		"already": staged.Already,
		"version": version,
	})
}

// stagedWhereText is like stagedText, but after a fleet has staged a new archive, it asks which members have it, and
// names the others too. before is the status before the upload.
func (s *session) stagedWhereText(ctx context.Context, c client, before api.Status, staged api.Staged) string {
	var lacking []api.StatusMember
	fetchedNow := !staged.FetchByWave && !staged.Already
	if before.Fleet != nil && fetchedNow { // a fleet does not wait for every member
		now, err := c.Status(ctx)
		if err == nil && now.Status == string(tracking.Staged) {
			before.Members, lacking = splitByHolding(now.Members) // stagedText lists before.Members
		}
	}

	text := stagedText(&before, staged, s.runOptions.Forget)
	if len(lacking) > 0 {
		text += "; not on " + screen.MemberIDs(&before, lacking)
	}
	return text
}

// stagedText describes the staged release and the members that verified it. excluded holds the IDs from --forget.
func stagedText(s *api.Status, staged api.Staged, excluded []string) string {
	what := term.Clean(staged.Release.Manifest.Version)
	if what == "" {
		what = term.ShortDigest(string(staged.Release.Archive), 6, 4)
	}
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
	}

	who := screen.MemberIDs(s, verifyingMembers(s, excluded))
	if staged.Release.Unsigned {
		return "on " + who + "; each checked the digest, NOT signed"
	}
	return "on " + who + "; each checked signature and digest"
}

// verifyingMembers returns the members that staging waits for: all but the excluded IDs, and the unreachable members of
// a fleet.
func verifyingMembers(s *api.Status, excluded []string) []api.StatusMember {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m api.StatusMember) bool {
		unreachableInFleet := s.Fleet != nil && !m.Healthy
		return unreachableInFleet || slices.Contains(excluded, m.ID)
	})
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
