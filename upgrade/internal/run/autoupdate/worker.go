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
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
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
	mine := j.running() && j.Member == f.c.Self
	if w := f.worker; w != nil && mine && w.id == j.ID {
		select {
		case <-w.done: // the worker could not record its result, so start again
		default:
			return
		}
	}
	f.stopWorker()
	f.removeStaleParts(j)
	if !mine {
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
		if filepath.Ext(path) == ".part" && (j == nil || j.Run != "" || path != f.partPath(j.Digest)) {
			_ = os.Remove(path)
		}
	}
}

// runJob downloads and stages the release of j, and writes the result to the record, with a retry time after a failure.
func (f *Follower) runJob(ctx context.Context, j job) {
	f.c.Log.Info("feed.download", "version", j.Version, "bytes", j.Size, "by", j.By)
	run, err := f.downloadAndStage(ctx, j)
	if ctx.Err() != nil {
		return
	}
	j.Run = run
	if err != nil {
		j.Failed = asWaiting(err)
		if again := time.Now().Add(backoff.Delay(j.Tries, f.c.Interval, 16*f.c.Interval)); again.After(j.Failed.Until) {
			j.Failed.Until = again.UTC()
		}
		f.c.Log.Warn("cannot download and stage a release", "version", j.Version, "reason", j.Failed.Reason, "error", j.Failed.Message)
	}
	err = f.updateShared(ctx, func(sh *sharedState) (bool, error) {
		ours := sh.Download.running() && sh.Download.ID == j.ID && sh.Download.Member == f.c.Self
		sh.Download = &j
		return ours, nil
	})
	if err != nil {
		f.c.Log.Warn("cannot record the end of a download, retrying", "error", err)
		return
	}
	f.received.Store(0)
	if members, err := f.c.Cluster.Members(ctx); err == nil {
		f.c.Peers.Nudge(ctx, members)
	}
	f.Wake()
}

// validateJob looks up the release and archive of j in the current signed feed, because the record is not trusted for
// either. It returns an error if the release may no longer be staged.
func (f *Follower) validateJob(ctx context.Context, j job) (s *survey, r *feed.Release, a feed.Archive, err error) {
	// Wait out a leader change, which makes the record briefly unreadable, and a rolling restart.
	for s, err = f.survey(ctx); err != nil || s.run.Restart.InProgress(); s, err = f.survey(ctx) {
		if ended := wait.For(ctx, time.Second); ended != nil {
			return nil, nil, a, errors.Join(err, ended)
		}
	}
	r, why := s.resolve(j.Version)
	if s.predatesRollback(&j) || j.By == autoBy && s.whyNotRetried(j.Version) != "" { // a restore may revive an old download
		why = waiting(reasons.TriedBefore, "to try it again: "+retryCommand(j.Version), "%s %s", j.Version, s.tried[j.Version])
	}
	if why != nil {
		return s, nil, a, api.RefuseFeed(why)
	}
	for _, a := range r.Archives {
		if string(a.Digest()) == j.Digest {
			return s, r, a, s.checkConflict(j)
		}
	}
	return s, nil, a, mismatch("the feed's archives for %s have changed since the download was requested", j.Version)
}

// downloadAndStage downloads the archive of j, stages it, and returns the ID of the run. It retries temporary staging
// failures for a minute.
func (f *Follower) downloadAndStage(ctx context.Context, j job) (run string, err error) {
	s, _, a, err := f.validateJob(ctx, j)
	if s != nil && s.hasArchive(j.Digest) && !s.predatesRollback(&j) {
		return s.run.ID, nil
	}
	if err != nil {
		return "", err
	}
	path := f.partPath(j.Digest)
	if err := f.prepareDownloadDir(path, a, j.Skip); err != nil {
		return "", err
	}
	if err := f.source.Archive(ctx, a, path, f.received.Store); err != nil {
		return "", err
	}
	f.poll(ctx) // it may have been withdrawn meanwhile
	for deadline := time.Now().Add(time.Minute); ; {
		run, err = f.stage(ctx, j, path)
		var no *api.Refusal
		temporary := errors.As(err, &no) && (no.Kind == api.Unavailable || no.Kind == api.Busy || no.Reason == reasons.MemberUnhealthy)
		if !temporary || time.Now().After(deadline) || wait.For(ctx, 2*time.Second) != nil {
			return run, err
		}
	}
}

// skipsSpace reports whether skip, a list of skipped checks, includes the check of the store's free space.
func skipsSpace(skip []string) bool { return slices.Contains(skip, "store-space") }

// prepareDownloadDir creates the download directory. It returns a refusal unless there is free space for the rest of a
// at path, and for a second copy in the archive store.
func (f *Follower) prepareDownloadDir(path string, a feed.Archive, skip []string) error {
	err := errNoDir
	if f.c.Dir != "" {
		err = os.MkdirAll(f.c.Dir, 0o700)
	}
	if err != nil || f.source == nil {
		return &api.Refusal{Kind: api.Unavailable, Reason: reasons.StoreFailed, Member: f.c.Self, Err: err,
			Message: f.c.Self + " cannot download", Remedy: "see its log"}
	}
	need := 2 * a.Size
	if info, err := os.Stat(path); err == nil {
		need -= min(info.Size(), a.Size)
	}
	if space := precheck.CheckSpace(need, 2, f.c.Dir); space.Result == api.Fail && !skipsSpace(skip) {
		return &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Member: f.c.Self,
			Message: fmt.Sprintf("%s has too little free space for the download in %s: %s", f.c.Self, f.c.Dir, space.Seen), Remedy: space.Fix.Text}
	}
	return nil
}

// stage verifies that the file at path is signed and is the release of j, and then stages it. It returns the ID of the
// run.
func (f *Follower) stage(ctx context.Context, j job, path string) (run string, err error) {
	s, r, a, err := f.validateJob(ctx, j)
	if err != nil {
		return "", err
	}
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	policy := f.c.Policy()
	policy.AllowUnsigned = false
	head, err := archive.ReadHead(file, a.Size)
	var got archive.Release
	if err == nil {
		got, err = policy.CheckHead(head)
	}
	if bad := new(archive.Error); errors.As(err, &bad) {
		return "", api.RefuseArchive(bad)
	}
	if err != nil {
		return "", err
	}
	if m := got.Manifest; m.Version != r.Version || m.Counter != r.Counter {
		return "", mismatch("the feed offers %s with the counter %d, and its archive is %q with %d", r.Version, r.Counter, m.Version, m.Counter)
	}
	o := api.StageOptions{By: j.By, Note: j.Note, Size: a.Size, Digest: a.Digest(), Skip: j.Skip, Forget: j.Forget}
	o.FetchByWave = j.FetchByWave || j.By == autoBy && s.shared.policy.Rollout.FetchByWave
	if s.staged() && s.run.By == autoBy {
		o.Replace = s.run.ID
	}
	staged, err := f.c.Engine.Stage(ctx, io.NewSectionReader(file, 0, a.Size), o)
	return staged.Run, err
}

// mismatch returns the error for a download that does not match its entry in the feed.
func mismatch(format string, args ...any) error {
	return &api.Refusal{Kind: api.Untrusted, Reason: reasons.DownloadMismatch, Message: fmt.Sprintf(format, args...),
		Remedy: "report this to the maintainer"}
}
