package peer

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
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

// HasBadTLSFiles reports whether this member, whose certificates are own, does not accept its TLS files as they are now.
// If they take long to read, it returns the previous result.
func (o *Others) HasBadTLSFiles(own *certfile.Group) bool {
	if !own.HasFiles() {
		return false
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		o.tlsFiles.refresh(own)
	}()
	select {
	case <-done:
	case <-time.After(tlsFilesWait):
	}
	return o.tlsFiles.bad.Load()
}

// refresh rereads the files, unless that is under way or has just been done.
func (f *ownTLSFiles) refresh(own *certfile.Group) {
	if !f.reading.TryLock() {
		return
	}
	defer f.reading.Unlock()
	if time.Since(f.readAt) < tlsFilesMaxAge {
		return
	}

	f.bad.Store(own.Reread(certfile.LacksDroppedPrivileges) != nil)
	f.readAt = time.Now()
}
