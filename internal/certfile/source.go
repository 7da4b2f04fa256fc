package certfile

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
)

const (
	// pollInterval is how often a Source looks for changed files. Handshakes never read a file.
	pollInterval = time.Second

	// rejudgeInterval is how often it judges unchanged files again, since they expire, and a Rule may change its mind.
	rejudgeInterval = time.Minute
)

// A Rule returns an error unless a server that uses inUse may go on with next, which may have the same content. The
// error wraps [ErrRejected] if the server would start with next nevertheless.
type Rule func(inUse, next *Set) error

// A Logger logs a message with alternating keys and values. If it has a method Info, that reports renewals.
type Logger interface {
	Warn(msg string, args ...any)
}

// A Source supplies one port with its certificate and CAs, and follows the renewal of their files. It is safe for
// concurrent use.
type Source struct {
	given *tls.Config
	inUse atomic.Pointer[Set] // nil if the application, rather than the library, has loaded given
	fixed Expiry              // of given

	mu       sync.Mutex // held during a reread, which may hang
	rule     Rule       // nil until Watch
	log      Logger
	warnedOf string // the fingerprint of the unacceptable files that were logged
}

// A Holder is a cluster.Membership that knows the certificates of its member.
type Holder interface {
	// CertificateSource returns nil if they are unknown.
	CertificateSource() *Source
}

// SourceOf returns a new Source for c. Unless c comes from [Set.Config], it has no files, and never changes.
func SourceOf(c *tls.Config) *Source {
	s := &Source{given: c}
	for _, pair := range c.Certificates {
		s.fixed = s.fixed.With(longestLasting(chainOf(pair), c.RootCAs)...)
	}
	s.inUse.Store(originOf(c))
	return s
}

// Apply returns c, which was derived from the configuration of s, with the certificate and CAs that are now in use. It
// does not modify c. Call it for each connection.
func (s *Source) Apply(c *tls.Config) *tls.Config {
	set := s.inUse.Load()
	if set == nil {
		return c
	}

	current := c.Clone()
	current.Certificates = []tls.Certificate{set.Pair}
	current.RootCAs = set.CAs
	if c.ClientCAs != nil && c.ClientCAs.Equal(s.given.RootCAs) { // clients have no CAs of their own
		current.ClientCAs = set.CAs
	}
	return current
}

// HasFiles reports whether the library has loaded the certificate of s, so that it may be renewed.
func (s *Source) HasFiles() bool { return s.inUse.Load() != nil }

// Pair returns the certificate that is now in use. s must have files.
func (s *Source) Pair() *tls.Certificate { return &s.inUse.Load().Pair }

// Watch follows the files in the background until ctx is done, and uses their content whenever rule accepts it. Call it
// once.
func (s *Source) Watch(ctx context.Context, rule Rule, log Logger) {
	set := s.inUse.Load()
	if set == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.rule = rule
	s.log = log
	if !set.Files.includeStream() {
		go s.poll(ctx, set.Files)
	}
}

// poll rereads the files after each change, and as long as they are unacceptable, until ctx is done.
func (s *Source) poll(ctx context.Context, files Files) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()

	var previous string
	var judgeAt time.Time
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}

		// A renewal writes several files, so let them rest for one interval.
		if seen := files.fingerprint(); seen != previous {
			previous = seen
			judgeAt = time.Time{}
			continue
		}
		if time.Now().After(judgeAt) && s.Reread() == nil {
			judgeAt = time.Now().Add(rejudgeInterval)
		}
	}
}

// Reread uses the present content of the files if it is acceptable, and otherwise returns why not. It does nothing
// unless s watches files.
func (s *Source) Reread() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rule == nil {
		return nil
	}

	inUse := s.inUse.Load()
	next, err := inUse.Files.Load()
	if err == nil {
		err = s.rule(inUse, next)
	}
	if err != nil {
		s.logFault(inUse.Files, err)
		return err
	}

	s.warnedOf = ""
	if !samePair(inUse.Pair, next.Pair) || !inUse.CAs.Equal(next.CAs) {
		s.inUse.Store(next)
		s.logRenewal(next)
	}
	return nil
}

// logFault logs err once for the present content of files. The caller holds s.mu.
func (s *Source) logFault(files Files, err error) {
	seen := files.fingerprint()
	if seen == s.warnedOf || LacksDroppedPrivileges(err) {
		return
	}
	s.warnedOf = seen
	s.log.Warn("the TLS files are unusable, so the server keeps the certificate that it has", "error", err,
		"do", "repair or renew the files; they take effect without a restart")
}

// logRenewal logs that set is now in use. The caller holds s.mu.
func (s *Source) logRenewal(set *Set) {
	if log, hasInfo := s.log.(interface{ Info(string, ...any) }); hasInfo {
		log.Info("changed TLS files are now in use", "certificate", set.Files.Cert, "until", set.Chain[0].NotAfter)
	}
}

// LacksDroppedPrivileges reports whether err may only be due to privileges that this process has dropped. A supervisor
// gives them to the next start.
func LacksDroppedPrivileges(err error) bool {
	atStart := startup.Get().Privileges
	hasDropped := atStart != nil && atStart.UID != startup.CurrentPrivileges().UID
	return hasDropped && errors.Is(err, fs.ErrPermission)
}
