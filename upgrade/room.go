package upgrade

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
)

// What is staged shares its disk with the data of the server. So nothing is written
// to the archive store before it is known to fit, a reserve is left alone even while
// others write, and who lacks room waits for it without trying.

// Reasons for want of room: of an upload, and of a member that cannot fetch an archive.
const (
	reasonStoreFull = "StoreFull"
	reasonNoSpace   = "NoSpace"
)

// maxArchive is how many bytes an archive may have here.
func (o *Orchestrator) maxArchive() int64 {
	if o.c.MaxArchive == 0 {
		return archive.DefaultMaxSize
	}
	return o.c.MaxArchive
}

// room returns nil if so many bytes and files more fit into the archive store, and
// else a *Refusal with what is needed and what is free. rel is what they belong to,
// nil if that is not known yet.
func (o *Orchestrator) room(rel *archive.Release, bytes, files int64) error {
	if o.c.StoreDir == "" {
		return nil
	}
	f := o.prereqs(rel, nil).RoomInStore(bytes, files)
	if f.Result != Fail {
		return nil
	}
	o.c.Logger.Debug("no room for an archive", "bytes", bytes, "files", files, "seen", f.Seen)
	return &Refusal{Kind: NoSpace, Reason: reasonStoreFull, Member: o.self, Message: f.Title + " " + f.Seen, Remedy: f.Fix.Text}
}

// A disk is that of the archive store, for one archive.
type disk struct {
	o     *Orchestrator
	whole bool // somebody goes on without the check for its room
	held  bool // it was staged: whether its time is over is asked when a run begins

	// clear removes what the store has no more use for, all but keep, and reports whether
	// that was anything. nil: nothing may go.
	clear func(ctx context.Context, keep ...archive.Digest) bool
	// others returns an error if another member has no room for need bytes; may be nil.
	others func(ctx context.Context, need int64) error
}

// diskFor is the disk for the archive of r, which other members have as well.
func (o *Orchestrator) diskFor(r tracking.Run) disk {
	return disk{o: o, whole: leavesOut(r.Overrides), held: r.Status != tracking.Staging, clear: o.clearIdle}
}

// diskAfter is the disk for an archive that is uploaded, while was is on record. That of
// a run that has finished is of no more use; that of one that failed may be tried again.
func (o *Orchestrator) diskAfter(was tracking.Run, skip []string) disk {
	d := disk{o: o, whole: leavesOut(skip)}
	if was.Status == tracking.None || was.Status == tracking.Finished {
		d.clear = o.clear
	}
	return d
}

// leavesOut reports whether skip leaves the room of an archive to who chose that.
func leavesOut(skip []string) bool { return slices.Contains(skip, "store-space") }

// fits returns nil if there is room for so much, perhaps once all but keep is cleared.
func (d disk) fits(ctx context.Context, rel *archive.Release, bytes, files int64, keep ...archive.Digest) error {
	if d.whole {
		return nil
	}
	err := d.o.room(rel, bytes, files)
	if err != nil && d.clear != nil && d.clear(ctx, keep...) {
		err = d.o.room(rel, bytes, files)
	}
	return err
}

// verify checks an archive that lies here, and unpacks what the store lacks of it if there
// is room for that. It returns what there was to unpack as well, zero if it did not come
// to that.
func (d disk) verify(ctx context.Context, digest archive.Digest) (archive.Verified, archive.Unpacking, error) {
	var need archive.Unpacking
	p := d.o.policy()
	p.AnyTime = d.held
	p.Room = func(ctx context.Context, u archive.Unpacking) error {
		need = u
		err := d.fits(ctx, &u.Release, u.Bytes, int64(u.Files), u.Release.Blobs()...)
		if err == nil && d.others != nil && !d.whole {
			err = d.others(ctx, u.Release.Size+u.Release.Unpacked)
		}
		return err
	}
	got, err := archive.Check(ctx, d.store(), digest, p)
	return got, need, ofConfig(err)
}

// verifyForRequest is verify with a *Refusal for an error. It gives up when the server
// ends, which waits for its requests: a large archive takes seconds.
func (d disk) verifyForRequest(ctx context.Context, digest archive.Digest) (archive.Verified, error) {
	ctx, cancel := d.o.life.Bound(ctx)
	defer cancel()
	got, _, err := d.verify(ctx, digest)
	switch {
	case err == nil:
		return got, nil
	case d.o.life.ShuttingDown() != nil:
		return got, d.o.life.ShuttingDown()
	}
	return got, refuseArchive(err)
}

// orUnstage adds to a refusal for want of room here that a run which failed has some.
func (o *Orchestrator) orUnstage(err error, was tracking.Run) error {
	if no := lacksRoom(err); no != nil && no.Member == o.self && was.Status == tracking.Failed {
		no.Remedy += " Or give up run " + was.ID + ", which failed and may be tried again: unstage removes its archive."
	}
	return err
}

// ofConfig has an archive that is too large say which field of a Config sets the limit.
func ofConfig(err error) error {
	var bad *archive.Error
	if errors.As(err, &bad) {
		switch bad.Limit {
		case archive.LimitSize:
			bad.Limit = "Config.MaxArchive"
		case archive.LimitUnpacked:
			bad.Limit = "Config.MaxUnpacked"
		}
	}
	return err
}

// store is the archive store, for whoever writes to it.
func (d disk) store() archive.Store {
	if d.o.c.StoreDir == "" || d.whole {
		return d.o.c.Archives
	}
	return sparing{d.o.c.Archives, d.o}
}

// A sparing store stops writing where only the reserve of its disk is left: the size
// may not have been announced, and the server writes at the same time.
type sparing struct {
	archive.Store
	o *Orchestrator
}

func (s sparing) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	return s.Store.Put(ctx, want, &sparingReader{r: r, o: s.o})
}

type sparingReader struct {
	r    io.Reader
	o    *Orchestrator
	left int64 // bytes until the disk is looked at again
}

func (s *sparingReader) Read(p []byte) (int, error) {
	if s.left <= 0 {
		var err error
		if s.left, err = precheck.Spare(s.o.c.StoreDir); err != nil {
			return 0, &Refusal{Kind: NoSpace, Reason: reasonStoreFull, Member: s.o.self, Err: err,
				Message: "the disk of the archive store is nearly full; nothing of the archive was kept", Remedy: "free space on this member and send it again"}
		}
	}
	n, err := s.r.Read(p[:min(int64(len(p)), s.left)])
	s.left -= int64(n)
	return n, err
}

// clear removes all from the store but keep, and reports whether that was anything.
// Whoever calls it holds o.uploads.
func (o *Orchestrator) clear(ctx context.Context, keep ...archive.Digest) bool {
	made := false
	for info, err := range o.c.Archives.List(ctx) {
		if err == nil && !slices.Contains(keep, info.Digest) {
			err = o.c.Archives.Delete(ctx, info.Digest)
			made = made || err == nil
		}
		if err != nil {
			o.c.Logger.Warn("remove an earlier archive", "error", err)
			break
		}
	}
	return made
}

// clearIdle is clear, for a member that gets an archive from others. An upload that is
// under way here clears for itself.
func (o *Orchestrator) clearIdle(ctx context.Context, keep ...archive.Digest) bool {
	select {
	case o.uploads <- struct{}{}:
		defer func() { <-o.uploads }()
		return o.clear(ctx, keep...)
	default:
		return false
	}
}

// roomPause is the time between two looks at a disk that lacks room.
const roomPause = time.Second

// await returns once there is room for need, without writing anything. Where there
// seems to be some already, the disk was full all the same: a quota perhaps, or others
// who write. Then only time can tell.
func (d disk) await(ctx context.Context, need archive.Unpacking) {
	lacks := func() bool {
		return d.fits(ctx, &need.Release, need.Bytes, int64(need.Files), need.Release.Blobs()...) != nil
	}
	if !lacks() {
		fulls := 0
		d.o.remember(func(m *memory) {
			fulls = m.fetched.fulls
			m.fetched.fulls++
		})
		wait.For(ctx, peer.FullPause(fulls))
	}
	for ctx.Err() == nil && lacks() {
		wait.For(ctx, roomPause)
	}
}

// lacksRoom returns err as a refusal for want of room, nil if it is none.
func lacksRoom(err error) *Refusal {
	var no *Refusal
	if err == nil || !errors.As(refuseUpload(err), &no) || no.Kind != NoSpace {
		return nil
	}
	return no
}

const (
	measureReuse = 50 * time.Millisecond  // of what the disk was found to have: somebody may just have made room
	measureTime  = 200 * time.Millisecond // for who asks: a disk may not answer
)

// A measure is the room for a new archive on this machine.
type measure struct {
	done chan struct{} // closed once the others are set
	room *PeerRoom
	at   time.Time
}

// peerRoom is what others are told of it, nil if it is not known.
func (o *Orchestrator) peerRoom(ctx context.Context) *PeerRoom {
	if o.c.StoreDir == "" {
		return nil
	}
	var now *measure
	o.remember(func(m *memory) {
		if now = m.fetched.room; now == nil || now.old() {
			now = &measure{done: make(chan struct{})}
			m.fetched.room = now
			go o.measure(now)
		}
	})
	limit := time.NewTimer(measureTime)
	defer limit.Stop()
	select {
	case <-now.done:
		return now.room
	case <-limit.C:
	case <-ctx.Done():
	}
	return nil
}

func (m *measure) old() bool {
	select {
	case <-m.done:
		return time.Since(m.at) >= measureReuse
	default:
		return false
	}
}

func (o *Orchestrator) measure(m *measure) {
	defer close(m.done)
	given := int64(0) // by what lies there now: a new archive takes its place
	for info, err := range o.c.Archives.List(o.life.Serving()) {
		if err != nil {
			break
		}
		given += info.Size
	}
	free, most, err := o.prereqs(nil, nil).StoreRoom(given)
	m.at = time.Now()
	if err == nil {
		m.room = &PeerRoom{Free: free, Most: most}
	}
}
