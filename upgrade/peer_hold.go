package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
)

// fetched is how the release of a run comes to this member.
type fetched struct {
	pull *pull    // under way, or waiting for room; nil if there is none
	room *measure // of the disk, the last; nil if there was none

	// Of the run with this id alone:
	run    string
	lacks  *tracking.Lack // what keeps it from being held
	runs   bool           // this member runs it, and holds it for that
	lost   bool           // it was not in the store
	rotten int            // how often its bytes in the store were wrong
	fulls  int            // how often the disk was full although it seemed to have room
}

// A pull is the way of one archive from other members to this one.
type pull struct {
	run    string
	cancel context.CancelFunc
	done   chan struct{}
}

func (f *fetched) view(l *decide.Local, r tracking.Run) {
	l.Pulling = f.pull != nil
	if f.run != r.ID {
		return
	}
	if f.runs && l.Holds != r.Archive.Sums {
		l.Holds = r.Archive.Sums
	}
	l.Lost, l.Lacks = f.lost, f.lacks
}

// of makes f about run.
func (f *fetched) of(run string) *fetched {
	if f.run != run {
		*f = fetched{run: run, pull: f.pull, room: f.room}
	}
	return f
}

// hold verifies the release of the run here, whoever else did, and has it
// fetched from other members if it is not here.
func (o *Orchestrator) hold(ctx context.Context, v decide.View) error {
	got, need, err := o.diskFor(v.Run).verify(ctx, archive.Digest(v.Run.Archive.Digest))
	if err == nil && string(got.Release().Sums) != v.Run.Archive.Sums {
		err = &archive.Error{Reason: archive.DigestMismatch, Detail: "the archive in the store is not the release of this run"}
	}
	var bad *archive.Error
	rotten := false
	if !v.Alone() && (errors.As(err, &bad) || errors.Is(err, archive.ErrDigest)) {
		// Is it the archive, or the disk it lies on?
		rotten = errors.Is(o.read(ctx, v.Run), archive.ErrDigest)
	}
	o.remember(func(m *memory) {
		m.sweptFor = "" // the record may have changed, and what was unpacked be named by nobody
		f := m.fetched.of(v.Run.ID)
		switch {
		case err == nil:
			m.verified, f.lacks, f.lost = got, nil, false
		case errors.Is(err, fs.ErrNotExist):
			f.lost = true
		case rotten:
			f.rotten++
			rotten = f.rotten < maxRotten
		}
	})
	switch {
	case err == nil:
		o.warnUnsigned(got.Release(), archive.Digest(v.Run.Archive.Digest), v.Run.By)
		return nil
	case ctx.Err() != nil:
		return err
	case !v.Alone() && errors.Is(err, fs.ErrNotExist):
		if size, most := v.Run.Archive.Size, o.maxArchive(); size > most {
			return o.refuses(ctx, v, &archive.Error{Reason: archive.TooLarge, Limit: "Config.MaxArchive",
				Detail: fmt.Sprintf("the record names an archive of %d bytes, more than the %d allowed here", size, most)})
		}
		o.beginPull(ctx, v.Run)
		return nil
	case lacksRoom(err) != nil:
		o.beginWait(ctx, v.Run, need, lacksRoom(err))
		return nil
	case rotten:
		if err := o.c.Archives.Delete(ctx, archive.Digest(v.Run.Archive.Digest)); err != nil {
			return fmt.Errorf("upgrade: remove a damaged archive: %w", err)
		}
		return nil // the next look fetches it
	case !errors.As(err, &bad) && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, archive.ErrDigest): // may pass
		var no *Refusal
		errors.As(refuseUpload(err), &no)
		o.note(v.Run.ID, no.Reason, "cannot unpack the archive: "+err.Error(), false)
		return fmt.Errorf("upgrade: get the release: %w", err)
	}
	return o.refuses(ctx, v, err)
}

// maxRotten is how often an archive that rotted in the store is fetched anew.
const maxRotten = 3

// read reads the archive of r from the store, for its digest to be compared.
func (o *Orchestrator) read(ctx context.Context, r tracking.Run) error {
	src, _, err := o.c.Archives.Open(ctx, archive.Digest(r.Archive.Digest))
	if err != nil {
		return err
	}
	defer src.Close()
	_, err = io.Copy(io.Discard, sched.Yielding(src))
	return err
}

// refuses draws the consequences from an archive that is not taken here.
func (o *Orchestrator) refuses(ctx context.Context, v decide.View, why error) error {
	reason, text := "ArchiveLost", "does not have the release: "+why.Error()
	var bad *archive.Error
	if errors.As(why, &bad) { // it is there
		reason, text = bad.Reason, notTaken+why.Error()
	}
	if t := v.Run.Turn(o.self); t != nil {
		return o.swapView(ctx, v, v.FailTurn(*t, reason, text))
	}
	if v.Alone() {
		return o.swapView(ctx, v, v.FailRun(v.Draft(), o.self, reason, o.self+" "+text))
	}
	if o.runsIt(ctx, v) {
		o.remember(func(m *memory) {
			m.fetched.of(v.Run.ID).runs = true
			m.checked = map[string]tracking.Checked{v.Run.ID: {Run: v.Run.ID, Target: v.Local.Program}}
		})
		return nil
	}
	o.note(v.Run.ID, reason, text, true)
	o.remember(func(m *memory) { // and ends a run that works
		m.checked = map[string]tracking.Checked{v.Run.ID: {Run: v.Run.ID, Reason: reason, Text: text}}
	})
	return nil
}

// runsIt reports whether this member runs the program that the archive has for
// it. Then nothing of it will be installed here, and whom it was signed by does
// not matter: the program that came with it may trust other keys.
func (o *Orchestrator) runsIt(ctx context.Context, v decide.View) bool {
	r, size, err := o.c.Archives.Open(ctx, archive.Digest(v.Run.Archive.Digest))
	if err != nil {
		return false
	}
	defer r.Close()
	head, err := archive.ReadHead(seekingAt{r}, size)
	if err != nil || string(archive.DigestOf(head.Sums)) != v.Run.Archive.Sums {
		return false
	}
	p := o.policy()
	p.Keys, p.Threshold, p.AllowUnsigned, p.Floor, p.AnyTime = nil, 0, true, 0, true
	rel, err := p.CheckHead(head)
	if err != nil {
		return false
	}
	return string(o.programIn(rel).Digest) == v.Local.Program
}

// seekingAt is an io.ReaderAt for one reader at a time.
type seekingAt struct{ r io.ReadSeeker }

func (s seekingAt) ReadAt(p []byte, off int64) (int, error) {
	if _, err := s.r.Seek(off, io.SeekStart); err != nil {
		return 0, err
	}
	n, err := io.ReadFull(s.r, p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}

// note says what keeps the release of run from being held here.
func (o *Orchestrator) note(run, reason, text string, refused bool) {
	changed := false
	o.remember(func(m *memory) {
		f := m.fetched.of(run)
		changed = f.lacks == nil || f.lacks.Reason != reason
		f.lost = f.lost || refused
		f.lacks = &tracking.Lack{Run: run, Reason: reason, Text: text, Refused: refused}
	})
	if changed {
		o.c.Logger.Warn("release not held", "run", run, "reason", reason, "text", text)
		o.record.Wake()
	}
}

// beginPull has the archive of r fetched.
func (o *Orchestrator) beginPull(ctx context.Context, r tracking.Run) {
	o.background(ctx, r, func(ctx context.Context) {
		note := func(reason, text string) {
			if ctx.Err() == nil {
				o.note(r.ID, reason, text, false)
			}
		}
		if err := o.pull(ctx, r, note); err == nil {
			o.c.Logger.Info("archive: fetched", "run", r.ID, "digest", r.Archive.Digest)
		}
	})
}

// beginWait waits for the room that the archive of r needs to be unpacked: why says
// what is free.
func (o *Orchestrator) beginWait(ctx context.Context, r tracking.Run, need archive.Unpacking, why *Refusal) {
	o.note(r.ID, why.Reason, "cannot unpack the archive: "+why.Message, false)
	o.background(ctx, r, func(ctx context.Context) { o.diskFor(r).await(ctx, need) })
}

// background does what the archive of r needs: meanwhile this member
// hears of everything else.
func (o *Orchestrator) background(ctx context.Context, r tracking.Run, do func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	p := &pull{run: r.ID, cancel: cancel, done: make(chan struct{})}
	o.remember(func(m *memory) { m.fetched.pull = p })
	go func() {
		defer close(p.done)
		defer cancel()
		do(ctx)
		o.remember(func(m *memory) {
			m.fetched.pull = nil
			m.sweptFor = "" // the record may not name it any more
		})
		o.record.Wake()
	}()
}

// tendPull ends a pull for another run than r.
func (o *Orchestrator) tendPull(r tracking.Run) {
	o.remember(func(m *memory) {
		if p := m.fetched.pull; p != nil && (p.run != r.ID || r.Status == tracking.None) {
			p.cancel()
		}
	})
}

// endPull ends what is under way, and waits for that.
func (o *Orchestrator) endPull() {
	var p *pull
	o.remember(func(m *memory) { p = m.fetched.pull })
	if p != nil {
		p.cancel()
		<-p.done
	}
}

// pull gets the archive of run from the other members, however long that takes. It
// returns an error only when ctx is done.
func (o *Orchestrator) pull(ctx context.Context, run tracking.Run, note func(reason, text string)) error {
	on := o.diskFor(run)
	f := peer.Fetcher{
		Self: o.self, At: o.started.At, Peers: o.peers, Record: o.c.Tracking, Cluster: o.c.Cluster, Store: on.store(),
		Log: o.c.Logger,
		Room: func(size int64) error {
			err := on.fits(ctx, nil, size, 1, archive.Digest(run.Archive.Digest))
			if no := lacksRoom(err); no != nil {
				no.Reason = reasonNoSpace
			}
			return err
		},
		Explain: func(err error) (no *Refusal) {
			errors.As(refuseUpload(err), &no)
			return no
		},
	}
	return f.Fetch(ctx, run, note)
}
