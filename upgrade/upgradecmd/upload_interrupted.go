package upgradecmd

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Time limits for finding out the result of an interrupted upload.
const (
	uploadCheckTimeout = 3 * time.Second
	uploadCheckPause   = 500 * time.Millisecond
)

// explainInterruptedUpload sets the interrupt message for an upload that was completely sent before Ctrl-C. It reads
// the status, because the servers continue staging the archive if they have recorded it.
func (s *session) explainInterruptedUpload(ctx context.Context, c client, file *archiveFile) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uploadCheckTimeout)
	defer cancel()

	// This message stands if the status cannot be read.
	s.onInterrupt("Whether the archive was staged is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("checking the upload")

	// Ask twice, because the server may be just about to record the archive.
	for attempt := range 2 {
		if attempt > 0 && wait.For(ctx, uploadCheckPause) != nil {
			return
		}
		now, err := c.Status(ctx)
		if err != nil {
			return
		}
		if lines := s.recordedUploadLines(&now, file); lines != nil {
			s.onInterrupt(lines...)
			return
		}
	}
	s.onInterrupt("The upload is aborted, and the server discards it.")
}

// recordedUploadLines returns the interrupt message if now shows that the servers continue with file, or else nil.
func (s *session) recordedUploadLines(now *api.Status, file *archiveFile) []string {
	if now.Run == nil || now.Run.Archive != string(file.Digest) {
		return nil
	}

	hint := func(words ...string) string { return s.tree.hint(s.cmd, words...) }
	switch tracking.Status(now.Status) {
	case tracking.Staging:
		return []string{
			"The whole archive was sent, and the members continue staging it.",
			"Watch:  " + hint("status", "--watch"),
			"Remove it:  " + hint("unstage"),
		}
	case tracking.Staged:
		return []string{
			"The whole archive was sent, and it is staged.",
			"Start it:  " + hint("start"),
			"Remove it:  " + hint("unstage"),
		}
	case tracking.Working:
		return []string{"The upgrade to this archive continues.", "Watch it:  " + hint("status", "--watch")}
	}
	return nil
}
