package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// pace is the pause of each client between two requests: a steady load, not a
// flood.
const pace = 20 * time.Millisecond

// A load keeps reading and writing at every member, and remembers every write
// that was acknowledged.
type load struct {
	name    string        // prefix of the keys
	limit   time.Duration // time limit of a request, including its retries
	nodes   []*node
	ctx     context.Context
	abort   context.CancelFunc
	clients *show.Load

	mu      sync.Mutex
	writer  func() string     // names the only member that gets writes; nil if all do
	acked   map[string]string // acknowledged writes, which must all survive
	order   []string          // keys of acked
	writes  tally
	reads   tally
	lastAck time.Time
	gap     time.Duration // longest time without an acknowledged write
	gapAt   time.Time     // start of that gap
	missing int64         // reads that did not find an acknowledged write
}

// A tally counts requests of one kind.
type tally struct {
	Sent    int64  `json:"sent"`
	Failed  int64  `json:"failed"` // requests that succeeded on no member
	Errors  int64  `json:"errors"` // failed attempts, including those retried on another member
	First   string `json:"first_error,omitempty"`
	Longest ms     `json:"longest_wait_ms"` // slowest request, including its retries
}

// newLoad returns a load without clients.
func newLoad(ctx context.Context, name string, limit time.Duration, nodes []*node) *load {
	l := &load{name: name, limit: limit, nodes: nodes, acked: map[string]string{}, lastAck: time.Now()}
	l.ctx, l.abort = context.WithCancel(ctx)
	l.clients = show.NewLoad(l.ctx)
	return l
}

// add starts the client h, which calls request with a pause in between.
func (l *load) add(h *loadClient, pause time.Duration, request func(context.Context, *loadClient) error) {
	h.load = l
	context.AfterFunc(l.ctx, h.http.CloseIdleConnections)
	l.clients.Add(pause, func() error {
		h.count++
		return request(l.ctx, h)
	})
}

// startLoad starts three clients per member: a writer that uses new connections, a writer that keeps its connection,
// and a reader. Each sleeps for pause between requests.
func startLoad(ctx context.Context, name string, pause time.Duration, nodes []*node, client func(fresh bool) *http.Client) *load {
	l := newLoad(ctx, name, leaderTimeout, nodes)
	for i := range nodes {
		l.add(&loadClient{home: i, kind: 0, http: client(true)}, pause, l.write)
		l.add(&loadClient{home: i, kind: 1, http: client(false)}, pause, l.write)
		l.add(&loadClient{home: i, kind: 2, http: client(false)}, pause, l.read)
	}
	return l
}

// writeAt sends all further writes to the member that leader names, as if the others did not forward them.
func (l *load) writeAt(leader func() string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writer = leader
}

// target returns the member for a request, which is the i-th unless writeAt has named one.
func (l *load) target(method string, i int) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		if method == http.MethodPut && l.writer != nil && l.writer() == n.id {
			return n
		}
	}
	return l.nodes[i%len(l.nodes)]
}

// A loadClient is one client of the load.
type loadClient struct {
	load  *load
	home  int // the member it asks first
	kind  int
	count int
	http  *http.Client
}

func (l *load) write(ctx context.Context, h *loadClient) error {
	key := fmt.Sprintf("%s-%s-%d-%d", l.name, l.nodes[h.home].id, h.kind, h.count)
	value := fmt.Sprintf("%d", time.Now().UnixNano())
	err := h.send(ctx, &l.writes, http.MethodPut, "/api/v3/kv/"+key, value)
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.gapUntil(now)
	if err != nil {
		return err
	}
	l.acked[key] = value
	l.order = append(l.order, key)
	l.lastAck = now
	return nil
}

// read reads one of the last hundred acknowledged keys, and counts it as missing after a 404.
func (l *load) read(ctx context.Context, h *loadClient) error {
	l.mu.Lock()
	if len(l.order) == 0 {
		l.mu.Unlock()
		return nil
	}
	key := l.order[len(l.order)-1-h.count%min(len(l.order), 100)]
	l.mu.Unlock()
	err := h.send(ctx, &l.reads, http.MethodGet, "/api/v3/kv/"+key, "")
	var status *show.StatusError
	if errors.As(err, &status) && status.Code == http.StatusNotFound {
		l.mu.Lock()
		l.missing++
		l.mu.Unlock()
	}
	return err
}

// send sends a request to the client's home member, and counts the result in t. After a network or server error it
// retries on the other members in turn, until the time limit.
func (h *loadClient) send(ctx context.Context, t *tally, method, path, body string) error {
	load := h.load
	began := time.Now()
	for try := 0; ; try++ {
		node := load.target(method, h.home+try)
		err := node.caller.Call(ctx, h.http, method, path, body, nil)
		if ctx.Err() != nil {
			return err // the demo was interrupted, not the server
		}

		var status *show.StatusError
		rejected := errors.As(err, &status) && status.Code < 500
		final := err == nil || rejected || time.Since(began) > load.limit

		load.mu.Lock()
		if err != nil {
			t.Errors++
			if t.First == "" {
				t.First = node.id + ": " + err.Error()
			}
		}
		if final {
			t.Sent++
			t.Longest = max(t.Longest, ms(time.Since(began)))
			if err != nil {
				t.Failed++
			}
		}
		load.mu.Unlock()

		if final {
			return err
		}
		triedAll := try%len(load.nodes) == len(load.nodes)-1
		if triedAll {
			time.Sleep(20 * time.Millisecond)
		}
	}
}

// end stops the clients after their current requests. Only writes still in flight can extend the write gap from then
// on, so a slow reader does not count as an outage.
func (l *load) end() {
	l.mu.Lock()
	l.gapUntil(time.Now())
	l.mu.Unlock()
	l.clients.Stop()
	l.abort()
}

// gapUntil records the time from the last acknowledged write until now, if it is the longest gap so far.
func (l *load) gapUntil(progress time.Time) {
	if d := progress.Sub(l.lastAck); d > l.gap {
		l.gap = d
		l.gapAt = l.lastAck
	}
}

// progress returns the numbers of sent and failed writes, and the time since the last acknowledged write.
func (l *load) progress() (sent, failed int64, since time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writes.Sent, l.writes.Failed, time.Since(l.lastAck)
}

// lost counts the acknowledged writes that are missing on any of nodes, and describes the first.
func (l *load) lost(ctx context.Context, nodes []*node) (count int, first string, err error) {
	gone := map[string]string{}
	for _, n := range nodes {
		have, err := n.values(ctx, l.name+"-")
		if err != nil {
			return 0, "", fmt.Errorf("ask %s for all that was written: %w", n.id, err)
		}
		for key, value := range l.acked {
			if have[key] != value {
				gone[key] = n.id
			}
		}
	}
	if len(gone) > 0 {
		key := slices.Sorted(maps.Keys(gone))[0]
		first = key + " on " + gone[key]
	}
	return len(gone), first, nil
}
