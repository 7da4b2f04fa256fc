package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Switches of the clients.
const (
	duplicates = "duplicates" // every fifth write repeats a key, so all members reject it
	failOver   = "fail-over"  // a client leaves a member that fails, and does not return by itself
	writeOnly  = "write-only" // the clients read nothing
)

// oldKeyAge is the number of later acknowledged writes after which every healthy member must have a key.
const oldKeyAge = 20

// clients send about ten requests a second to a cluster, half of them writes.
type clients struct {
	stop func() // returns once no request is in flight

	mu     sync.Mutex
	sent   int
	acked  []string // the keys of acknowledged writes, oldest first
	missed []string // describes each read of an old key that a healthy member has answered with 404
}

// startClients starts a client for each member. It reads from that member, and writes there if writes are forwarded.
func (c *cluster) startClients() {
	ctx, cancel := context.WithCancel(c.Context())
	var running sync.WaitGroup
	c.clients.stop = func() { cancel(); running.Wait() }
	c.Cleanup(c.clients.stop)
	for home := range c.members {
		running.Go(func() {
			for leader, tick := home, time.Tick(600*time.Millisecond); ctx.Err() == nil; <-tick {
				failed := !c.has(writeOnly) && !c.read(c.members[home])
				if c.has(forwards) {
					failed = c.write(c.members[home]) >= 500 || failed
				}
				for try := 0; !c.has(forwards) && try < len(c.members); try++ {
					if code := c.write(c.members[leader]); code != http.StatusMisdirectedRequest && code != http.StatusBadGateway {
						break
					}
					leader = (leader + 1) % len(c.members)
				}
				if failed && c.has(failOver) {
					home = (home + 1) % len(c.members)
				}
			}
		})
	}
}

// write writes a key through m, and returns the status. A failed write may have been applied, so its key is not reused.
func (c *cluster) write(m *member) int {
	cl := &c.clients
	cl.mu.Lock()
	cl.sent++
	key := fmt.Sprint("k", cl.sent)
	if c.has(duplicates) && cl.sent%5 == 0 && len(cl.acked) > 0 {
		key = cl.acked[0]
	}
	cl.mu.Unlock()
	code := call(http.MethodPut, m.Addr, "/keys/"+key)
	if code == http.StatusOK {
		cl.mu.Lock()
		defer cl.mu.Unlock()
		cl.acked = append(cl.acked, key)
	}
	return code
}

// read reads an old key from m if its health route allows that, and reports whether m has served the request.
func (c *cluster) read(m *member) bool {
	acked := c.clients.acknowledged()
	if m.health() != http.StatusOK {
		return false
	} else if len(acked) == 0 {
		return true
	}
	key := acked[max(0, len(acked)-1-oldKeyAge)]
	code := call(http.MethodGet, m.Addr, "/keys/"+key)
	// The member may have restarted since the first health check, so a miss needs a second one.
	if code == http.StatusNotFound && len(acked) > oldKeyAge && m.health() == http.StatusOK {
		c.clients.mu.Lock()
		defer c.clients.mu.Unlock()
		c.clients.missed = append(c.clients.missed, key+" on "+m.Label)
	}
	return code < 500
}

func (cl *clients) acknowledged() []string {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return slices.Clone(cl.acked)
}
