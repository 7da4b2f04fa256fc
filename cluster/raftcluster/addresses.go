package raftcluster

import (
	"context"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	lookupTimeout = 5 * time.Second  // time limit for one lookup
	lookupRefresh = 30 * time.Second // delay after a successful lookup
	lookupRetry   = time.Second      // delay after a failed lookup
)

// addresses caches the base URLs of the members' upgrade APIs, which JoinConfig.URL looks up in the background. Until a
// lookup succeeds, a member's URL is its raft address with the scheme raft://. Members can reach that URL, and no
// operator's client sends credentials to it.
type addresses struct {
	lookup func(context.Context, raft.Server) (string, error) // JoinConfig.URL; may be nil
	log    Logger

	mu    sync.Mutex
	known map[raft.ServerID]*address
}

type address struct {
	raftAddr raft.ServerAddress // the member's raft address when url was looked up
	url      string             // "" until a lookup has succeeded
	next     time.Time          // when the next lookup is due
	inFlight bool
	failed   bool // the last lookup failed
}

// urlOf returns the cached base URL of the upgrade API of s without blocking, and starts a lookup if one is due. Until
// one succeeds, it returns the raft address as a raft:// URL, which only members can use.
func (a *addresses) urlOf(s raft.Server) string {
	a.mu.Lock()
	defer a.mu.Unlock()

	cached := a.known[s.ID]
	if cached == nil || cached.raftAddr != s.Address {
		cached = &address{raftAddr: s.Address}
		a.known[s.ID] = cached
	}
	if a.lookup != nil && !cached.inFlight && !time.Now().Before(cached.next) {
		cached.inFlight = true
		go a.refresh(s, cached)
	}

	if cached.url == "" {
		return (&url.URL{Scheme: "raft", Host: string(s.Address)}).String()
	}
	return cached.url
}

// refresh looks up the URL of s and stores it in cached. A failed lookup keeps the previous URL.
func (a *addresses) refresh(s raft.Server, cached *address) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	found, err := a.lookup(ctx, s)
	if err == nil {
		err = checkBaseURL(found)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	cached.inFlight = false
	if err != nil {
		if !cached.failed { // warn only once for consecutive failures
			a.log.Warn("the operator URL of a member is unknown", "member", s.ID, "error", err,
				"do", "check JoinConfig.URL; it is called again until it returns a URL")
		}
		cached.failed = true
		cached.next = time.Now().Add(lookupRetry)
		return
	}

	cached.url = found
	cached.failed = false
	cached.next = time.Now().Add(lookupRefresh)
}

func checkBaseURL(base string) error {
	u, err := url.Parse(base)
	if err != nil {
		return err
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	if !isHTTP || u.Host == "" {
		return fmt.Errorf("%q is not a URL such as https://m2.example.org:8080", base)
	}
	return nil
}
