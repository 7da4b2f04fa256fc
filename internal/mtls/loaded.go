package mtls

import (
	"crypto/tls"
	"path/filepath"
)

// A Rereader is a cluster.Membership that knows the TLS files of its member.
type Rereader interface {
	// RereadTLS returns an error unless the member could restart with those files as they are now. If it would start,
	// but be cut off, the error wraps ErrRejected.
	RereadTLS() error
}

// Loaded are the TLS files with which this process has started.
type Loaded struct {
	files   Files // absolute, because the server may change its working directory
	running *tls.Config
}

// Open is like Load, but also remembers the files, so that they can be checked before a restart.
func (f Files) Open() (*Loaded, error) {
	// Load the names as they were given, so that a key that was pasted in place of a name is recognized.
	running, err := f.Load()
	if err != nil {
		return nil, err
	}
	files := Files{CA: absolute(f.CA), Cert: absolute(f.Cert), Key: absolute(f.Key)}
	return &Loaded{files: files, running: running}, nil
}

// absolute returns the absolute form of path, or path itself if that cannot be determined.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// Config returns the content that the files had at the start. [OriginOf] finds l in the result, and in its clones.
func (l *Loaded) Config() *tls.Config {
	config := l.running.Clone()
	config.ClientSessionCache = origin{l}
	return config
}

// An origin ties a tls.Config to its files. It takes the place of the session cache, which members do not use.
type origin struct{ loaded *Loaded }

func (origin) Get(string) (*tls.ClientSessionState, bool) { return nil, false }
func (origin) Put(string, *tls.ClientSessionState)        {}

// OriginOf returns the files from which c was loaded. It returns nil if they are unknown, or if the application renews
// the certificate without a restart.
func OriginOf(c *tls.Config) *Loaded {
	from, known := c.ClientSessionCache.(origin)
	if !known || c.GetCertificate != nil {
		return nil
	}
	return from.loaded
}

// Reread returns the present content of the files, and an error unless a member that is dialed at host could restart
// with it. An empty host is not checked. If the member would start, but be cut off, the error wraps ErrRejected, and
// next is set too.
func (l *Loaded) Reread(host string, hasPeers bool) (next *tls.Config, err error) {
	next, err = l.files.Load()
	if err != nil {
		return nil, err
	}
	if !hasPeers { // nobody dials this member, or knows its present CA
		return next, l.files.Verify(next, "")
	}

	if err := l.files.Verify(next, host); err != nil {
		return next, err
	}
	return next, l.files.VerifyChange(l.running, next)
}
