package show

import (
	"context"
	"sync"
	"time"
)

// A Load is a group of clients, each of which repeats its request until Stop.
type Load struct {
	ctx      context.Context
	stopping context.Context
	stop     context.CancelFunc
	clients  sync.WaitGroup

	mu          sync.Mutex
	seen        Traffic
	lastSuccess time.Time
}

// Traffic is what the clients of a Load have observed.
type Traffic struct {
	Sent       int
	Failures   []error
	LongestGap time.Duration // without a successful request of any client
}

// NewLoad returns a Load without clients. They end when ctx is done, and a request that fails then is not counted.
func NewLoad(ctx context.Context) *Load {
	l := &Load{ctx: ctx, lastSuccess: time.Now()}
	l.stopping, l.stop = context.WithCancel(ctx)
	return l
}

// Add starts a client, which waits for pause after each request.
func (l *Load) Add(pause time.Duration, request func() error) {
	l.clients.Go(func() {
		for l.stopping.Err() == nil {
			l.count(request())
			select {
			case <-l.stopping.Done():
			case <-time.After(pause):
			}
		}
	})
}

func (l *Load) count(err error) {
	if l.ctx.Err() != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	l.seen.Sent++
	l.seen.LongestGap = max(l.seen.LongestGap, time.Since(l.lastSuccess))
	if err != nil {
		l.seen.Failures = append(l.seen.Failures, err)
		return
	}
	l.lastSuccess = time.Now()
}

// Stop waits for the requests in flight, and returns the results. It may be called again.
func (l *Load) Stop() Traffic {
	l.stop()
	l.clients.Wait()
	return l.seen
}
