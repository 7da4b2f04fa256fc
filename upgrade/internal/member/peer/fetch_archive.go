package peer

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	minRetryDelay = 50 * time.Millisecond // after the first failure of a member; doubles each time
	maxRetryDelay = 5 * time.Second
	reportAfter   = 3 * time.Second // time without data before a failure is reported
)

// DiskFullDelay returns how long to wait before writing an archive again, after the disk was full although it seemed to
// have space. failures is the number of earlier such failures. The delay is long, because each attempt fills the disk
// again.
func DiskFullDelay(failures int) time.Duration {
	return backoff.Delay(failures, time.Minute, 16*time.Minute)
}

// A Fetcher downloads archives from other members into this member's store.
type Fetcher struct {
	Self    string    // ID of this member
	At      time.Time // start time of this process; seeds the random choices
	Peers   Client
	Record  tracking.Store // shows which members hold the archive
	Cluster cluster.Membership
	Store   archive.Store
	Log     interface{ Info(msg string, args ...any) }

	CheckSpace func(size int64) error   // returns nil if size bytes fit into the store
	Explain    func(error) *api.Refusal // converts an error of the store
}

// An archiveReader reads the archive of a run from any member that holds it. If one fails, it resumes at the same
// offset from another. It returns an error only when ctx is done. It does not verify the data.
type archiveReader struct {
	Fetcher
	ctx  context.Context
	run  runstate.Run
	note func(reason, text string)

	off          int64
	from         string // the member that is sending body
	body         io.ReadCloser
	contributors map[string]bool // the members that have sent part of the archive

	sources      map[string]*source // by member ID
	lastProgress time.Time          // when data last arrived
	rand         *rand.Rand         // spreads the members over sources and retry times

	members int // size of the cluster
}

// Read reads the next bytes of the archive from another member. If the connection fails, it resumes at the same offset
// from any member that has the archive.
func (p *archiveReader) Read(b []byte) (int, error) {
	for {
		left := p.run.Archive.Size - p.off
		if left <= 0 {
			p.closeBody()
			return 0, io.EOF
		}

		if p.body == nil {
			if err := p.open(); err != nil {
				return 0, err
			}
		}

		n, err := p.body.Read(b[:min(int64(len(b)), left)])
		if n > 0 {
			p.off += int64(n)
			p.contributors[p.from] = true
			p.lastProgress = time.Now()
			p.source(p.from).fails = 0
		}

		if err != nil && p.off < p.run.Archive.Size {
			p.dropBrokenConnection(err)
		}
		if n > 0 {
			return n, nil
		}
	}
}

// dropBrokenConnection closes the connection to a member that has stopped sending early with err, and backs off from
// that member. Read then opens another connection.
func (p *archiveReader) dropBrokenConnection(err error) {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	p.Log.Info("download of the archive failed, resuming",
		"run", p.run.ID, "from", p.from, "offset", p.off, "error", err)
	p.backOff(p.from, err)
	p.closeBody()
}

func (p *archiveReader) closeBody() {
	if p.body != nil {
		p.body.Close()
		p.body = nil
	}
}

// rewind restarts the download at offset 0.
func (p *archiveReader) rewind() {
	p.closeBody()
	p.off = 0
	p.contributors = map[string]bool{}
}

// open tries the members that hold the archive, with backoff, until one starts sending it from the current offset. It
// fails only when the context is done.
func (p *archiveReader) open() error {
	var lastErr error // explains a long delay to the operator
	for {
		// If the listing fails, holders is empty, and this round only waits.
		holders, recordPosition, err := p.holdersAndPosition()
		if err != nil {
			lastErr = err
		}

		backoffEnd, err := p.tryHolders(holders)
		if p.body != nil { // a holder is sending
			return nil
		}
		if p.ctx.Err() != nil {
			return context.Cause(p.ctx)
		}
		if err != nil {
			lastErr = err
		}

		if lastErr != nil && time.Since(p.lastProgress) >= reportAfter {
			p.reportError(lastErr)
		}

		// Wait until a holder's backoff ends, or the record changes, which may reveal another holder.
		p.pause(recordPosition, backoffEnd)
	}
}

// openFrom asks holder for the archive from the current offset, and makes the response the body that Read uses.
func (p *archiveReader) openFrom(holder cluster.Member) error {
	size := p.run.Archive.Size
	body, err := p.Peers.openArchive(p.ctx, holder, archive.Digest(p.run.Archive.Digest), p.off, size)
	if err != nil {
		return err
	}

	p.body = body
	p.from = string(holder.ID)
	p.Log.Info("fetching the archive", "run", p.run.ID, "from", holder.ID, "offset", p.off, "bytes", size)
	return nil
}

// reportError publishes why the download is not progressing, through the note callback.
func (p *archiveReader) reportError(lastErr error) {
	reason := reasons.HoldersDoNotAnswer
	if no, ok := errors.AsType[*api.Refusal](lastErr); ok {
		reason = no.Reason
	}
	p.note(reason, "cannot fetch the archive: "+lastErr.Error())
}

// pause waits until next, or until the record changes after position, since more members may then hold the archive. In
// a large cluster the record changes constantly and is costly to read, so pause always waits a little.
func (p *archiveReader) pause(position tracking.Revision, next time.Time) {
	wait.For(p.ctx, min(time.Duration(1+p.members)*time.Millisecond, time.Second))
	ctx, cancel := context.WithDeadline(p.ctx, next)
	defer cancel()
	if position == "" {
		<-ctx.Done()
		return
	}
	if _, _, err := p.Record.Wait(ctx, position); err != nil {
		<-ctx.Done()
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// jitter returns a random duration below d.
func (p *archiveReader) jitter(d time.Duration) time.Duration {
	return time.Duration(p.rand.Int64N(int64(d)))
}

// Fetch downloads the archive of run into the store, and retries until it succeeds. It calls note with the cause of
// each delay. It returns an error only when ctx is done.
func (f Fetcher) Fetch(ctx context.Context, run *runstate.Run, note func(reason, text string)) error {
	reader := f.newArchiveReader(ctx, run, note)
	defer reader.closeBody()

	timesDiskFull := 0
	for {
		// An attempt has two steps, the space check and the download. err is from the step that fails.
		err := f.CheckSpace(run.Archive.Size)
		seemedToFit := err == nil
		if seemedToFit {
			_, err = f.Store.Put(ctx, archive.Digest(run.Archive.Digest), reader)
		}
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		if errors.Is(err, archive.ErrDigest) {
			// A member has sent wrong bytes. Another one may have a good copy, so start over at once.
			reader.discardCorrupt()
			continue
		}

		// Any other error is from the local store, because the reader retries network errors itself.
		refusal := f.storeRefusal(err)
		note(refusal.Reason, "cannot store the archive: "+err.Error())

		delay := maxRetryDelay/2 + reader.jitter(maxRetryDelay/2)
		// If the disk is full although the archive seemed to fit, every attempt fills it again, so wait much longer.
		if seemedToFit && refusal.Kind == api.NoSpace {
			delay = DiskFullDelay(timesDiskFull)
			timesDiskFull++
		}
		reader.rewind()
		wait.For(ctx, delay)
	}
}

// newArchiveReader returns a reader for the archive of run, which calls note with the cause of each delay. Its random
// seed is deterministic, so that simulations can be repeated.
func (f Fetcher) newArchiveReader(ctx context.Context, run *runstate.Run,
	note func(reason, text string)) *archiveReader {
	seed := rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(f.Self))), uint64(f.At.UnixNano()))
	return &archiveReader{
		Fetcher:      f,
		ctx:          ctx,
		run:          *run,
		note:         note,
		contributors: map[string]bool{},
		sources:      map[string]*source{},
		lastProgress: time.Now(),
		rand:         rand.New(seed),
	}
}

// discardCorrupt reports that the downloaded archive does not match its digest, and starts over. The members that have
// sent it become less preferred.
func (p *archiveReader) discardCorrupt() {
	senders := strings.Join(slices.Sorted(maps.Keys(p.contributors)), " ")
	p.note(reasons.WrongBytes, fmt.Sprintf("the archive from %s does not match its digest; retrying", senders))
	p.suspectContributors()
	p.rewind()
}

// storeRefusal returns the refusal in err, an error of the local store, or converts err into one.
func (f Fetcher) storeRefusal(err error) *api.Refusal {
	if refusal, ok := errors.AsType[*api.Refusal](err); ok {
		return refusal
	}
	return f.Explain(err)
}
