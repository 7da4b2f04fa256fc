package upgradecmd

import (
	"context"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// upgradeFile implements "upgrade FILE": it checks, uploads, starts and watches an upgrade, skipping the steps that are
// already done.
func upgradeFile(ctx context.Context, s *session, args []string) error {
	if !cli.IsArchiveName(args[0]) {
		return s.unknownWord(args[0])
	}
	if len(args) > 1 {
		return usagef("one FILE at a time, and flags go after it")
	}

	file, c, before, err := s.openUpload(ctx, args[0], s.openArchive)
	if err != nil {
		return err
	}
	defer file.Close()

	// An earlier command may have uploaded this archive, or even started its upgrade.
	status := tracking.Status(before.Status)
	uploaded := before.Run != nil && before.Run.Archive == string(file.Digest) && !situation.Cancelling(&before)
	switch {
	case uploaded && status == tracking.Working:
		return s.joinArchiveRun(ctx, c, before)

	case situation.Installed(&before, string(file.Digest)):
		s.done("unchanged", "every member runs this archive; nothing is sent", map[string]any{"run": before.Run.ID})
		return s.reportPresentState(before)

	case uploaded && status == tracking.Staging:
		return s.finishStagingAndStart(ctx, c, file, before)

	case uploaded && status == tracking.Staged:
		if err := s.checkFirst(ctx, c, nil); err != nil {
			return err
		}
		s.done("staged", "this archive is staged already; nothing is sent", nil)
		return s.startAndWatch(ctx, c)
	}
	return s.uploadAndStart(ctx, c, file, before)
}

// joinArchiveRun watches the upgrade in before, which an earlier command has started with the same archive.
func (s *session) joinArchiveRun(ctx context.Context, c client, before api.Status) error {
	if err := s.checkRunning(&before); err != nil {
		return err
	}
	s.warnBegun(&before)
	s.done("running", "run "+term.ShortRun(before.Run.ID)+" of this archive is in progress; nothing is sent", nil)
	return (&watch{s: s, c: c, last: before}).toEnd(ctx)
}

// finishStagingAndStart checks, starts and watches the upgrade to file, which the members are still fetching.
func (s *session) finishStagingAndStart(ctx context.Context, c client, file *archiveFile, before api.Status) error {
	// The check would fail until all members have the archive. Sending it again waits for them.
	if _, err := s.send(ctx, c, file, before); err != nil {
		return err
	}
	if err := s.checkFirst(ctx, c, nil); err != nil { // without a file, it checks the staged archive
		return err
	}
	return s.startAndWatch(ctx, c)
}

// uploadAndStart checks and uploads file, and then starts and watches the upgrade to it.
func (s *session) uploadAndStart(ctx context.Context, c client, file *archiveFile, before api.Status) error {
	if err := s.confirmReplaceStaged(ctx, c, file, &before); err != nil {
		return err
	}
	if err := s.checkFirst(ctx, c, file); err != nil {
		return err
	}

	staged, err := s.send(ctx, c, file, before)
	if err != nil {
		return err
	}
	if staged.Stored { // a fleet has only stored the archive, so there is nothing to start
		return nil
	}
	return s.startAndWatch(ctx, c)
}

// unknownWord returns the usage error for an argument that is neither a subcommand nor an archive file.
func (s *session) unknownWord(word string) error {
	text := "unknown command " + term.Quote(word)
	if near := s.root.SuggestionsFor(word); len(near) > 0 {
		text += ", did you mean " + strings.Join(near, " or ") + "?"
	}
	return usagef("%s\nIf you meant a file:  %s",
		text, s.tree.hint(s.cmd, fileWord(word)))
}

// reportPresentState prints the status for a deploy that had nothing to do, and returns the error for its exit code.
func (s *session) reportPresentState(now api.Status) error {
	s.reporter.Doing("")
	s.setFinalStatus(now)
	s.printText(func(v term.View) []string { return screen.EndingText(v, &now) })
	if sit := situation.In(&now); sit.Severity == situation.Critical {
		return &ExitError{Code: codeOfState(sit.State), Err: unhealthy(sit.Headline)}
	}
	return alarmError(&now)
}
