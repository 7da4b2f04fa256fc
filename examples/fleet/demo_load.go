package main

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// startLoad starts clients that place orders and never retry.
func startLoad(ctx context.Context, clients int, pause time.Duration, order func() error) *show.Load {
	load := show.NewLoad(ctx)
	for range clients {
		load.Add(pause, order)
	}
	return load
}

// order places an order with the server or load balancer at addr.
func order(ctx context.Context, addr string) error {
	_, err := call(ctx, http.MethodPost, "http://"+addr+"/orders?item=tea")
	return err
}

// checkEvery is how often a balancer asks each server for its health.
const checkEvery = 200 * time.Millisecond

// errKilled marks an order that failed because the demo killed its server, which is not the upgrade's fault.
var errKilled = errors.New("its server was killed")

// A failure is the error of an order, with the server that it was sent to.
type failure struct {
	error
	at string // ID of the server
}

// A balancer simulates a load balancer. It sends orders round-robin to the servers whose last /healthz response was
// 200.
type balancer struct {
	checks sync.WaitGroup

	mu     sync.Mutex
	up     []*server
	killed *server
	turn   int
}

// add checks the health of s once, and then periodically in the background until ctx is done.
func (b *balancer) add(ctx context.Context, s *server) {
	b.check(ctx, s)
	b.checks.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(checkEvery):
				b.check(ctx, s)
			}
		}
	})
}

// check adds s to the rotation if it is healthy, and otherwise removes it.
func (b *balancer) check(ctx context.Context, s *server) {
	healthy := s.health(ctx) == nil
	b.mu.Lock()
	defer b.mu.Unlock()
	b.up = slices.DeleteFunc(b.up, func(other *server) bool { return other == s && !healthy })
	if healthy && !slices.Contains(b.up, s) {
		b.up = append(b.up, s)
	}
}

// markKilled makes the errors of orders sent to s wrap errKilled. A nil s turns that off. Routing is not affected.
func (b *balancer) markKilled(s *server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.killed = s
}

func (b *balancer) order(ctx context.Context) error {
	b.mu.Lock()
	if len(b.up) == 0 {
		b.mu.Unlock()
		return errors.New("no server is healthy")
	}
	b.turn++
	s := b.up[b.turn%len(b.up)]
	b.mu.Unlock()
	err := order(ctx, s.addr)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err == nil:
		return nil
	case s == b.killed:
		return errors.Join(errKilled, err)
	}
	return failure{err, s.ID}
}
