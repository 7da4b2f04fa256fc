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

// Shares let a login outlast a reload without being stored. The page splits it into two shares: random bytes, which its tab
// keeps, and the login XOR those bytes, which the server keeps here, in memory. Neither says anything of the login but its
// length. The page gets the server's share back by a random ID.
//
// A session would end with the restart of the server, and would not hold at the other members. With the login itself the page
// goes on through both, and the application's Authorize judges each request as before.
//
// The zero value is ready, and safe for concurrent use.
type Shares struct {
	mu  sync.Mutex
	all []share // the oldest first
}

type share struct {
	key     [sha256.Size]byte // of the ID, so that the time of a comparison tells nothing
	subject string
	value   []byte
	until   time.Time
}

// Put keeps value under id for a caller that has logged in as subject. Past a limit the oldest share goes, of the same subject
// if that has many.
func (s *Shares) Put(id, subject string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(id)
	oldest, own := 0, 0
	for i, e := range slices.Backward(s.all) {
		if e.subject == subject {
			oldest, own = i, own+1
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

// Get returns the value of id, nil if there is none.
func (s *Shares) Get(id string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := sha256.Sum256([]byte(id))
	if i := slices.IndexFunc(s.all, func(e share) bool { return e.key == key && !e.expired() }); i >= 0 {
		return s.all[i].value
	}
	return nil
}

// Delete removes the value of id.
func (s *Shares) Delete(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(id)
}

// remove drops id, and all that has expired.
func (s *Shares) remove(id string) {
	key := sha256.Sum256([]byte(id))
	s.all = slices.DeleteFunc(s.all, func(e share) bool { return e.key == key || e.expired() })
}

// expired goes by the wall clock too, since the monotonic one may stand still while a machine is suspended.
func (e share) expired() bool {
	now := time.Now()
	return !now.Before(e.until) || !now.Round(0).Before(e.until.Round(0))
}
