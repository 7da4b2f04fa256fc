package autoupdate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A worker is the goroutine that performs one download job.
type worker struct {
	id     string
	cancel context.CancelFunc
	done   chan struct{}
}

// reconcileWorker starts a worker for the download j if that is assigned to this member, and stops any other worker. j
// may be nil.
func (f *Follower) reconcileWorker(ctx context.Context, j *job) {
	assignedHere := j.running() && j.Member == f.c.Self
	if assignedHere && f.isWorkingOn(j) {
		return
	}

	f.stopWorker()
	f.removeStaleParts(j)
	if !assignedHere {
		return
	}

	w := &worker{id: j.ID, done: make(chan struct{})}
	ctx, w.cancel = context.WithCancel(ctx)
	f.worker = w
	go func() {
		defer close(w.done)
		f.runJob(ctx, *j)
	}()
}

// isWorkingOn reports whether this member's worker has the download j, and is still running. A worker that has exited
// although j is still running could not record its result, and must be started again.
func (f *Follower) isWorkingOn(j *job) bool {
	if f.worker == nil || f.worker.id != j.ID {
		return false
	}
	select {
	case <-f.worker.done:
		return false
	default:
		return true
	}
}

// stopWorker cancels this member's download, if there is one, and waits for its goroutine.
func (f *Follower) stopWorker() {
	if w := f.worker; w != nil {
		w.cancel()
		<-w.done
		f.worker = nil
	}
}

// partPath returns the file into which the archive with that digest is downloaded.
func (f *Follower) partPath(digest string) string {
	return filepath.Join(f.c.Dir, archive.Digest(digest).Hex()+".part")
}

// removeStaleParts deletes the downloaded files, except that of j while it can still be resumed. j may be nil.
func (f *Follower) removeStaleParts(j *job) {
	entries, _ := os.ReadDir(f.c.Dir)
	for _, e := range entries {
		path := filepath.Join(f.c.Dir, e.Name())
		if filepath.Ext(path) != ".part" {
			continue
		}
		resumable := j != nil && j.Run == "" && path == f.partPath(j.Digest)
		if !resumable {
			_ = os.Remove(path)
		}
	}
}

// runJob downloads and stages the release of j, and writes the result to the record, with a retry time after a failure.
func (f *Follower) runJob(ctx context.Context, j job) {
	f.c.Log.Info("feed.download", "version", j.Version, "bytes", j.Size, "by", j.By)
	run, err := f.downloadAndStage(ctx, j)
	if ctx.Err() != nil { // the worker was stopped, so there is no result to record
		return
	}

	j.Run = run
	if err != nil {
		j.Failed = asWaiting(err)
		retryAt := time.Now().Add(backoff.Delay(j.Tries, f.c.Interval, 16*f.c.Interval))
		if retryAt.After(j.Failed.Until) {
			j.Failed.Until = retryAt.UTC()
		}
		f.c.Log.Warn("cannot download and stage a release",
			"version", j.Version, "reason", j.Failed.Reason, "error", j.Failed.Message)
	}

	if err := f.storeJobResult(ctx, &j); err != nil {
		// The record still shows the download as running, so a later round starts the worker again.
		f.c.Log.Warn("cannot record the end of a download, retrying", "error", err)
		return
	}

	f.received.Store(0)
	if members, err := f.c.Cluster.Members(ctx); err == nil {
		f.c.Peers.Nudge(ctx, members)
	}
	f.Wake()
}

// storeJobResult writes the ended download j to the record, unless it was cancelled, replaced or reassigned meanwhile.
func (f *Follower) storeJobResult(ctx context.Context, j *job) error {
	return f.updateShared(ctx, func(shared *sharedState) (bool, error) {
		stored := shared.Download
		if !stored.running() || stored.ID != j.ID || stored.Member != f.c.Self {
			return false, nil
		}
		shared.Download = j
		return true, nil
	})
}

// awaitSurvey gathers the facts for staging a download. It waits out a leader change, which makes the record briefly
// unreadable, and a rolling restart.
func (f *Follower) awaitSurvey(ctx context.Context) (*survey, error) {
	for {
		s, err := f.survey(ctx)
		if err == nil && !situation.BlocksUpgrades(s.run.Restart) {
			return s, nil
		}
		if ended := wait.For(ctx, time.Second); ended != nil {
			return nil, errors.Join(err, ended)
		}
	}
}

// validateJob looks up the release and archive of j in the current signed feed, because the record is not trusted for
// either. It returns an error if the release may no longer be staged.
func (s *survey) validateJob(j job) (*feed.Release, feed.Archive, error) {
	// A restore of the record may revive an old download.
	excluded := j.By == autoBy && s.whyNotRetried(j.Version) != ""
	if s.predatesRollback(&j) || excluded {
		return nil, feed.Archive{}, situation.RefuseFeed(waiting(reasons.TriedBefore,
			"to try it again: "+retryCommand(j.Version), "%s %s", j.Version, s.tried[j.Version]))
	}

	release, why := s.resolve(j.Version)
	if why != nil {
		return nil, feed.Archive{}, situation.RefuseFeed(why)
	}
	for _, entry := range release.Archives {
		if string(entry.Digest()) == j.Digest {
			return release, entry, s.checkConflict(j)
		}
	}
	err := mismatch("the feed's archives for %s have changed since the download was requested", j.Version)
	return nil, feed.Archive{}, err
}

// downloadAndStage downloads the archive of j, stages it, and returns the ID of the run. It retries temporary staging
// failures for a minute.
func (f *Follower) downloadAndStage(ctx context.Context, j job) (run string, err error) {
	s, err := f.awaitSurvey(ctx)
	if err != nil {
		return "", err
	}

	// The archive may be staged already. That does not count if the release was rolled back after j was requested.
	if s.hasArchive(j.Digest) && !s.predatesRollback(&j) {
		return s.run.ID, nil
	}
	_, entry, err := s.validateJob(j)
	if err != nil {
		return "", err
	}

	path := f.partPath(j.Digest)
	if err := f.prepareDownloadDir(path, entry, j.Skip); err != nil {
		return "", err
	}
	if err := f.source.Archive(ctx, entry, path, f.received.Store); err != nil {
		return "", err
	}
	f.poll(ctx) // the release may have been withdrawn meanwhile
	return f.stageWithRetries(ctx, j, path)
}

// stageWithRetries stages the archive of j, which is at path, and returns the ID of the run. It retries temporary
// failures for a minute.
func (f *Follower) stageWithRetries(ctx context.Context, j job, path string) (run string, err error) {
	deadline := time.Now().Add(time.Minute)
	for {
		run, err = f.stage(ctx, j, path)
		if !isTemporary(err) || time.Now().After(deadline) {
			return run, err
		}
		if wait.For(ctx, 2*time.Second) != nil {
			return run, err
		}
	}
}

// isTemporary reports whether err is a refusal to stage that may soon end without intervention.
func isTemporary(err error) bool {
	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		return false
	}
	return refusal.Kind == api.Unavailable || refusal.Kind == api.Busy || refusal.Reason == reasons.MemberUnhealthy
}

// skipsSpace reports whether skip, a list of skipped checks, includes the check of the store's free space.
func skipsSpace(skip []string) bool { return slices.Contains(skip, "store-space") }

// prepareDownloadDir creates the directory for downloading entry to path. It returns a refusal if this member cannot
// download, or lacks the free space. skip lists the checks to skip.
func (f *Follower) prepareDownloadDir(path string, entry feed.Archive, skip []string) error {
	err := errNoDir
	if f.c.Dir != "" {
		err = durable.MkdirAll(f.c.Dir)
	}
	if err != nil || f.source == nil {
		return &api.Refusal{Kind: api.Unavailable, Reason: reasons.StoreFailed, Member: f.c.Self, Err: err,
			Message: f.c.Self + " cannot download", Remedy: "see its log"}
	}
	return f.checkDownloadSpace(path, entry, skip)
}

// checkDownloadSpace returns a refusal if this member lacks the free space to finish downloading entry to path, unless
// skip lists that check.
func (f *Follower) checkDownloadSpace(path string, entry feed.Archive, skip []string) error {
	// The space must suffice for 2 files: the download, and its copy in the archive store.
	need := 2 * entry.Size
	if partial, err := os.Stat(path); err == nil {
		need -= min(partial.Size(), entry.Size)
	}
	if space := precheck.CheckSpace(need, 2, f.c.Dir); space.Result == api.Fail && !skipsSpace(skip) {
		return &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Member: f.c.Self,
			Message: fmt.Sprintf("%s has too little free space for the download in %s: %s",
				f.c.Self, f.c.Dir, space.Seen),
			Remedy: space.Fix.Text}
	}
	return nil
}

// stage verifies that the file at path is signed and is the release of j, and then stages it. It returns the ID of the
// run.
func (f *Follower) stage(ctx context.Context, j job, path string) (run string, err error) {
	s, err := f.awaitSurvey(ctx)
	if err != nil {
		return "", err
	}
	release, entry, err := s.validateJob(j)
	if err != nil {
		return "", err
	}

	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if err := f.verifyDownload(file, entry.Size, release); err != nil {
		return "", err
	}

	policyFetchesByWave := j.By == autoBy && s.shared.policy.Rollout.FetchByWave
	options := api.StageOptions{
		By:          j.By,
		Note:        j.Note,
		Size:        entry.Size,
		Digest:      entry.Digest(),
		Skip:        j.Skip,
		Forget:      j.Forget,
		FetchByWave: j.FetchByWave || policyFetchesByWave,
	}
	// The new archive may replace one that the policy has staged, but never one that an operator has staged.
	if s.staged() && s.run.By == autoBy {
		options.Replace = s.run.ID
	}
	staged, err := f.c.Engine.Stage(ctx, io.NewSectionReader(file, 0, entry.Size), options)
	return staged.Run, err
}

// verifyDownload returns an error unless the archive in file is signed, and its manifest names release.
func (f *Follower) verifyDownload(file *os.File, size int64, release *feed.Release) error {
	policy := f.c.Policy()
	policy.AllowUnsigned = false

	var got archive.Release
	head, err := archive.ReadHead(file, size)
	if err == nil {
		got, err = policy.CheckHead(head)
	}
	if invalid, ok := errors.AsType[*archive.Error](err); ok {
		return situation.RefuseArchive(invalid)
	}
	if err != nil {
		return err
	}

	manifest := got.Manifest
	if manifest.Version != release.Version || manifest.Counter != release.Counter {
		return mismatch("the feed offers %s with the counter %d, and its archive is %q with %d",
			release.Version, release.Counter, manifest.Version, manifest.Counter)
	}
	return nil
}

// mismatch returns the error for a download that does not match its entry in the feed.
func mismatch(format string, args ...any) error {
	return &api.Refusal{Kind: api.Untrusted, Reason: reasons.DownloadMismatch, Message: fmt.Sprintf(format, args...),
		Remedy: "report this to the maintainer"}
}
