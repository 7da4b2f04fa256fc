package page

import (
	"crypto/sha256"
	"slices"
	"sync"
	"time"
)

// Limits of Shares.
const (
	MaxShare      = 16 << 10         // bytes
	ShareLifetime = 15 * time.Minute // from the last Put; an open page repeats that every minute

	maxShares     = 1024
	maxPerSubject = 32
)

// Shares lets a login survive a page reload without storing the credentials. The page splits them into two shares:
// random bytes, which the tab stores, and the credentials XOR those bytes, which the server keeps here in memory.
// Neither share reveals anything but the length. The page retrieves the server's share with a random ID.
//
// A session would not survive a server restart, or be valid on other members. The original credentials work in both
// cases, and the application's Authorize still checks every request.
//
// The zero value is ready to use, and safe for concurrent use.
type Shares struct {
	mu  sync.Mutex
	all []share // the oldest first
}

type share struct {
	key     [sha256.Size]byte // hash of the ID, so that comparison timing reveals nothing
	subject string
	value   []byte
	until   time.Time
}

// Put stores value, the server's half of a browser's split credentials, under id for the user subject. If subject has
// reached its limit, Put evicts that subject's oldest share; if the store is full, it evicts the oldest of all.
func (s *Shares) Put(id, subject string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(id)
	oldest := 0
	own := 0
	for i, e := range slices.Backward(s.all) {
		if e.subject == subject {
			oldest = i
			own++
		}
	}
	if own < maxPerSubject {
		oldest = 0
	}
	if own >= maxPerSubject || len(s.all) >= maxShares {
		s.all = slices.Delete(s.all, oldest, oldest+1)
	}
	s.all = append(s.all, share{sha256.Sum256([]byte(id)), subject, value, time.Now().Add(ShareLifetime)})
}

// Get returns the server's half of a browser's split credentials, with which the status page restores its login after a
// reload. It returns nil if id is unknown or has expired.
func (s *Shares) Get(id string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := sha256.Sum256([]byte(id))
	if i := slices.IndexFunc(s.all, func(e share) bool { return e.key == key && !e.expired() }); i >= 0 {
		return s.all[i].value
	}
	return nil
}

// Delete removes the server's half of the credentials stored under id, so that a page reload cannot restore that login.
func (s *Shares) Delete(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(id)
}

// remove deletes the saved half of a browser login that has this id, and all expired ones. The caller holds s.mu.
func (s *Shares) remove(id string) {
	key := sha256.Sum256([]byte(id))
	s.all = slices.DeleteFunc(s.all, func(e share) bool { return e.key == key || e.expired() })
}

// expired reports whether e has expired by either the monotonic or the wall clock. The monotonic clock may stop while
// the machine is suspended.
func (e share) expired() bool {
	now := time.Now()
	return !now.Before(e.until) || !now.Round(0).Before(e.until.Round(0))
}
