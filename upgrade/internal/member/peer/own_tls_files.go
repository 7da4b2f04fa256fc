package peer

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/mtls"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// Members ask for each other's reports often, and take a slow answer for an outage.
const (
	tlsFilesMaxAge = time.Second
	tlsFilesWait   = 100 * time.Millisecond
)

// ownTLSFiles is the last result of rereading this member's TLS files.
type ownTLSFiles struct {
	reading sync.Mutex // held during a reread, which may hang
	readAt  time.Time  // guarded by reading
	bad     atomic.Bool
}

// HasBadTLSFiles reports whether this member, whose membership is own, could not start or rejoin with its TLS files as
// they are now. If they take long to read, it returns the previous result.
func (o *Others) HasBadTLSFiles(own cluster.Membership) bool {
	rereader, knowsFiles := own.(mtls.Rereader)
	if !knowsFiles {
		return false
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		o.tlsFiles.refresh(rereader)
	}()
	select {
	case <-done:
	case <-time.After(tlsFilesWait):
	}
	return o.tlsFiles.bad.Load()
}

// refresh rereads the files, unless that is under way or has just been done.
func (f *ownTLSFiles) refresh(rereader mtls.Rereader) {
	if !f.reading.TryLock() {
		return
	}
	defer f.reading.Unlock()
	if time.Since(f.readAt) < tlsFilesMaxAge {
		return
	}

	err := rereader.RereadTLS()
	f.readAt = time.Now()

	// A supervisor gives the next start any privileges that this process has dropped.
	atStart := startup.Get().Privileges
	hasDropped := atStart != nil && atStart.UID != startup.CurrentPrivileges().UID
	mayBeReadable := hasDropped && errors.Is(err, fs.ErrPermission)
	f.bad.Store(err != nil && !mayBeReadable)
}
