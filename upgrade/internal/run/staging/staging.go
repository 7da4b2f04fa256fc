package staging

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Config specifies where archives are stored, which are accepted, and where they come from.
type Config struct {
	Self      string    // ID of this member
	StartedAt time.Time // start time of this process; seeds the choice of the member to fetch from

	Archives archive.Store
	Machine  precheck.Machine // checks the free space; its Store is the directory of Archives, or ""
	Trust    Trust
	Slots    int           // members that may fetch from this one at the same time
	Timeout  time.Duration // how long to wait for all members to hold an archive

	Record   *record.Record
	Tracking tracking.Store // the store behind Record, for reading single reports
	Cluster  cluster.Membership
	Peers    peer.Client
	Life     *lifecycle.State
	Log      Logger

	// Shared opens an archive in a fleet, whose members do not fetch from each other. It is nil in any other cluster.
	Shared func(context.Context, archive.Digest) (io.ReadCloser, error)

	// Prune is called at each sweep, to delete other files that the current run makes obsolete.
	Prune func(context.Context, runstate.Run)
}

// A Logger logs a message with alternating keys and values.
type Logger interface {
	Debug(msg string, args ...any)
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
}

// A Stager owns the archive store of one member. It is safe for concurrent use.
type Stager struct {
	c         Config
	exclusive chan struct{} // the store's lock, held during uploads and deletions
	slots     chan struct{} // one is held for each member that fetches from this one
	pinned    atomic.Bool   // set by Obtain, to keep sweeps from deleting anything

	cosignersRecorded bool // guarded by exclusive

	mu       sync.Mutex
	verified archive.Verified // the release that this process has verified last
	sweptFor string           // sweepKey at the last sweep; "" if one is due
	task     *task            // nil if there is none
	progress progress
	space    *measurement // the last one; nil if there was none
}

// New returns a Stager that has verified nothing yet.
func New(c Config) *Stager {
	return &Stager{c: c, exclusive: make(chan struct{}, 1), slots: make(chan struct{}, c.Slots)}
}

// Observe adds the state of this member's archive store to v.Local, from which the control loop decides its next step:
// which release is verified, whether a download is running or has failed, and whether a cleanup is due.
func (s *Stager) Observe(v *decide.View) {
	key := s.sweepKey(v.Run)
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &v.Local
	if !s.verified.IsZero() {
		l.VerifiedSums = string(s.verified.Release().Sums)
	}
	if p := s.progress; p.run == v.Run.ID {
		l.ArchiveMissing = p.lost
		l.FetchFailure = p.lacks
		if p.installed {
			l.VerifiedSums = v.Run.Archive.Sums
		}
	}
	l.Fetching = s.task != nil
	uploading := len(s.exclusive) > 0 // an upload sweeps for itself
	l.StaleBlobs = s.sweptFor != key && !uploading && !l.Fetching
}

// Verified returns the release that this process has verified last; zero if there is none.
func (s *Stager) Verified() archive.Verified {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.verified
}

func (s *Stager) setVerified(rel archive.Verified) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.verified = rel
}

// Release returns the release of r, and verifies it first unless this process has already done so. It serves operators'
// requests, so the error is an *api.Refusal.
func (s *Stager) Release(ctx context.Context, r *runstate.Run) (archive.Verified, error) {
	if rel := s.Verified(); isReleaseOf(r, rel) {
		return rel, nil
	}
	if err := s.fetchForRequest(ctx, r); err != nil {
		return archive.Verified{}, err
	}
	rel, err := s.writerFor(r).verifyForRequest(ctx, archive.Digest(r.Archive.Digest))
	if err == nil {
		s.setVerified(rel)
	}
	return rel, err
}

// isReleaseOf reports whether rel is the release of r.
func isReleaseOf(r *runstate.Run, rel archive.Verified) bool {
	return !rel.IsZero() && string(rel.Release().Sums) == r.Archive.Sums
}

// tryLockStore locks the archive store without blocking. It returns false if an upload or a cleanup holds the lock.
func (s *Stager) tryLockStore() bool {
	select {
	case s.exclusive <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s *Stager) unlockStore() { <-s.exclusive }
