package peer

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	minRetryDelay = 50 * time.Millisecond // after the first trouble with a holder, then ever more
	maxRetryDelay = 5 * time.Second
	reportAfter   = 3 * time.Second // without a byte until others are told of it
)

// FullPause is how long to wait with an archive after the disk was full although there
// seemed to be room, fulls times before: to try is to fill it once more.
func FullPause(failures int) time.Duration {
	return backoff.Delay(failures, time.Minute, 16*time.Minute)
}

// A Fetcher gets archives from other members into the store of this one.
type Fetcher struct {
	Self    string    // id of this member
	At      time.Time // when it began: not all members do the same at one moment
	Peers   Client
	Record  tracking.Store // says who holds the archive
	Cluster cluster.Membership
	Store   archive.Store
	Log     interface{ Info(msg string, args ...any) }

	Room    func(size int64) error   // nil: there is room for so many bytes
	Explain func(error) *api.Refusal // why the store has refused the archive
}

// A archiveReader reads the archive of a run from whoever holds it: where one stops, it
// goes on at the same place with another. It ends with an error only when ctx is
// done. What it reads is compared with nothing.
type archiveReader struct {
	Fetcher
	ctx  context.Context
	run  tracking.Run
	note func(reason, text string)

	off          int64
	from         string // whose body it is
	body         io.ReadCloser
	contributors map[string]bool // who gave part of it

	sources      map[string]*source // what is known of the members that were asked
	lastProgress time.Time          // without a byte
	rand         *rand.Rand         // so that not all members do the same

	members int // of the cluster
}

// A source is a member that may give the archive.
type source struct {
	fails   int
	after   time.Time // not to be asked before
	suspect int       // how often it had part in wrong bytes
}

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
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			p.Log.Info("download of the archive failed, resuming", "run", p.run.ID, "from", p.from, "offset", p.off, "error", err)
			p.backOff(p.from, err)
			p.closeBody()
		}
		if n > 0 {
			return n, nil
		}
	}
}

func (p *archiveReader) closeBody() {
	if p.body != nil {
		p.body.Close()
		p.body = nil
	}
}

// rewind begins from the start; wrong says that the bytes were.
func (p *archiveReader) rewind(corrupt bool) {
	p.closeBody()
	for id := range p.contributors {
		if corrupt {
			h := p.source(id)
			h.suspect++
			p.backOff(id, archive.ErrDigest)
		}
	}
	p.off, p.contributors = 0, map[string]bool{}
}

func (p *archiveReader) source(id string) *source {
	if p.sources[id] == nil {
		p.sources[id] = &source{}
	}
	return p.sources[id]
}

// backOff notes that the member does not give the archive now. It returns false
// if that is nothing to worry about.
func (p *archiveReader) backOff(id string, err error) bool {
	h := p.source(id)
	var no *api.Refusal
	if errors.As(err, &no) && no.Kind == api.Busy {
		// Not earlier than it says, and not all at once.
		h.after = no.Until.Add(p.jitter(minRetryDelay))
		return false
	}
	wait := backoff.Delay(h.fails, minRetryDelay, maxRetryDelay)
	h.fails++
	h.after = time.Now().Add(wait/2 + p.jitter(wait/2))
	return true
}

// open asks holders until one gives the archive at off.
func (p *archiveReader) open() error {
	var lastErr error
	for {
		_, position, err := p.Record.Wait(p.ctx, "")
		var holders []cluster.Member
		if err == nil {
			holders, err = p.holders()
		}
		if err != nil {
			lastErr = err
		}
		next := time.Now().Add(maxRetryDelay)
		for _, m := range holders {
			h := p.source(string(m.ID))
			if time.Now().Before(h.after) {
				next = earlier(next, h.after)
				continue
			}
			body, err := p.Peers.openArchive(p.ctx, m, archive.Digest(p.run.Archive.Digest), p.off, p.run.Archive.Size)
			if err == nil {
				p.body, p.from = body, string(m.ID)
				p.Log.Info("fetching the archive", "run", p.run.ID, "from", m.ID, "offset", p.off, "bytes", p.run.Archive.Size)
				return nil
			}
			if p.ctx.Err() != nil {
				return context.Cause(p.ctx)
			}
			if p.backOff(string(m.ID), err) {
				lastErr = err
			}
			next = earlier(next, h.after)
		}
		if p.ctx.Err() != nil {
			return context.Cause(p.ctx)
		}
		if len(holders) == 0 && err == nil {
			lastErr = errors.New("no member reports having it")
		}
		if time.Since(p.lastProgress) >= reportAfter && lastErr != nil {
			p.reportError(lastErr)
		}
		p.pause(position, next)
	}
}

// reportError says what the trouble is, for others to see.
func (p *archiveReader) reportError(lastErr error) {
	reason := reasons.HoldersDoNotAnswer
	var no *api.Refusal
	if errors.As(lastErr, &no) {
		reason = no.Reason
	}
	p.note(reason, "cannot fetch the archive: "+lastErr.Error())
}

// pause waits until next, or until the record changes: others may hold the
// archive by then. In a large cluster that happens all the time, and each look
// costs, so it waits a moment in any case.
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

// holders returns the members that should have the archive, in the order in
// which to ask them.
func (p *archiveReader) holders() ([]cluster.Member, error) {
	members, err := p.Cluster.Members(p.ctx)
	if err != nil {
		return nil, err
	}
	v := decide.View{Run: p.run}
	uploader := v.Uploader() // it holds the archive before it says so
	p.members = len(members)
	var found []cluster.Member
	for _, m := range members {
		if string(m.ID) == p.Self {
			continue
		}
		data, _, err := p.Record.Load(p.ctx, tracking.MemberKey(string(m.ID)))
		if err != nil {
			return nil, err
		}
		r, err := tracking.DecodeReport(data)
		if err != nil {
			return nil, err
		}
		if v.Holds(r) || string(m.ID) == uploader {
			found = append(found, m)
		}
	}
	p.rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	slices.SortStableFunc(found, func(a, b cluster.Member) int {
		return p.source(string(a.ID)).suspect - p.source(string(b.ID)).suspect
	})
	return found, nil
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// suspects names the members that gave what is now known to be wrong.
func (p *archiveReader) suspects() string {
	var ids []string
	for id := range p.contributors {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

// jitter returns a part of d.
func (p *archiveReader) jitter(d time.Duration) time.Duration {
	return time.Duration(p.rand.Int64N(int64(d)))
}

// Fetch gets the archive into the store, however long that takes. It returns an
// error only when ctx is done.
func (f Fetcher) Fetch(ctx context.Context, run tracking.Run, note func(reason, text string)) error {
	p := &archiveReader{Fetcher: f, ctx: ctx, run: run, note: note, contributors: map[string]bool{}, sources: map[string]*source{}, lastProgress: time.Now()}
	// Drawn from who this is and when it began: a simulation can repeat it.
	p.rand = rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(f.Self))), uint64(f.At.UnixNano())))
	defer p.closeBody()
	for failures := 0; ; {
		err := f.Room(run.Archive.Size)
		fits := err == nil
		if fits {
			_, err = f.Store.Put(ctx, archive.Digest(run.Archive.Digest), p)
		}
		var no *api.Refusal
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, archive.ErrDigest):
			note(reasons.WrongBytes, fmt.Sprintf("the archive from %s does not match its digest; retrying", p.suspects()))
			p.rewind(true)
			continue
		case errors.As(err, &no):
		default:
			no = f.Explain(err)
		}
		note(no.Reason, "cannot store the archive: "+err.Error())
		delay := maxRetryDelay/2 + p.jitter(maxRetryDelay/2)
		if fits && no.Kind == api.NoSpace {
			delay = FullPause(failures)
			failures++
		}
		p.rewind(false)
		wait.For(ctx, delay)
	}
}
