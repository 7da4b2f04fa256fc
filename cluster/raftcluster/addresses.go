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
	lookupTimeout = 5 * time.Second  // for one look-up
	lookupRefresh = 30 * time.Second // after one that told
	lookupRetry   = time.Second      // after one that did not
)

// addresses are the base URLs of the members' upgrade APIs, as the host looks them up.
// Nobody waits for a look-up. Until one has told, a member is at its address in raft, under
// a scheme by which members find it, and no operator's client sends its credentials.
type addresses struct {
	lookup func(context.Context, raft.Server) (string, error) // nil if there is none
	log    Logger

	mu    sync.Mutex
	known map[raft.ServerID]*address
}

type address struct {
	raftAddr raft.ServerAddress // raft's, when url was looked up
	url      string             // "" if none was told yet
	next     time.Time          // when to look again
	inFlight bool
	failed   bool // the last time
}

// urlOf returns the base URL of s as it is known now.
func (a *addresses) urlOf(s raft.Server) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	k := a.known[s.ID]
	if k == nil || k.raftAddr != s.Address {
		k = &address{raftAddr: s.Address}
		a.known[s.ID] = k
	}
	if a.lookup != nil && !k.inFlight && !time.Now().Before(k.next) {
		k.inFlight = true
		go a.refresh(s, k)
	}
	if k.url == "" {
		return (&url.URL{Scheme: "raft", Host: string(s.Address)}).String()
	}
	return k.url
}

// refresh looks s up. A look-up that fails leaves what was known.
func (a *addresses) refresh(s raft.Server, k *address) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	found, err := a.lookup(ctx, s)
	if err == nil {
		err = checkBaseURL(found)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil && !k.failed {
		a.log.Warn("the operator URL of a member is unknown", "member", s.ID, "error", err, "do", "check JoinConfig.URL; it is called again until it returns a URL")
	}
	k.inFlight, k.failed, k.next = false, err != nil, time.Now().Add(lookupRetry)
	if err == nil {
		k.url, k.next = found, time.Now().Add(lookupRefresh)
	}
}

func checkBaseURL(base string) error {
	u, err := url.Parse(base)
	if err == nil && (u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
		err = fmt.Errorf("%q is not a URL such as https://m2.example.org:8080", base)
	}
	return err
}
