package main

import (
	"context"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

type serverInfo struct {
	Version string `json:"version"`
	PID     int    `json:"pid"`
}

func askInfo(ctx context.Context, c *show.Caller) (serverInfo, error) {
	var i serverInfo
	return i, c.Call(ctx, show.Client(true, nil), http.MethodGet, "/api/v3/info", "", &i)
}

// trackingParams is the part of the tracking profile that the demo looks at.
type trackingParams struct {
	Status     string   `json:"status"`
	FinalState string   `json:"final-state"`
	Transcript []string `json:"transcript"`
}

func askProfile(ctx context.Context, c *show.Caller) (trackingParams, error) {
	var p struct{ Params trackingParams }
	err := c.Call(ctx, show.Client(true, nil), http.MethodGet, "/api/v3/profiles/rackn-system-upgrade-tracking", "", &p)
	return p.Params, err
}

// A load sends requests to a server continuously, and counts the results.
type load struct {
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu           sync.Mutex
	sent, failed int64
	first        string    // the first error
	last         time.Time // time of the last success
	gap          time.Duration
}

// startLoad starts four clients that read and write, on new and on reused connections.
func (d *demo) startLoad(ctx context.Context) (*load, error) {
	caller, err := show.NewCaller(filepath.Join(d.Dir, "data"))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	l := &load{cancel: cancel, last: time.Now()}

	clients := []struct {
		method, key, body string
		newConnections    bool
	}{
		{method: http.MethodPost, key: "demo-0", body: "value", newConnections: true},
		{method: http.MethodPost, key: "demo-1", body: "value"},
		{method: http.MethodGet, key: "demo-0", newConnections: true},
		{method: http.MethodGet, key: "demo-1"},
	}
	for _, c := range clients {
		// The key has to exist before it is read.
		path := "/api/v3/kv/" + c.key
		if err := caller.Call(ctx, show.Client(true, nil), http.MethodPost, path, "value", nil); err != nil {
			cancel()
			return nil, err
		}

		client := show.Client(c.newConnections, nil)
		l.done.Go(func() {
			defer client.CloseIdleConnections()
			for ctx.Err() == nil {
				err := caller.Call(ctx, client, c.method, path, c.body, nil)
				if ctx.Err() != nil {
					return // cancelled by the demo, so not the server's fault
				}
				l.note(err)
				time.Sleep(2 * time.Millisecond) // a steady load, not a flood
			}
		})
	}
	return l, nil
}

func (l *load) note(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent++
	if err != nil {
		l.failed++
		if l.first == "" {
			l.first = err.Error()
		}
		return
	}
	now := time.Now()
	l.gap = max(l.gap, now.Sub(l.last))
	l.last = now
}

func (l *load) stop() (sent, failed, gapMS int64, first string) {
	l.cancel()
	l.done.Wait()
	return l.sent, l.failed, max(l.gap, time.Since(l.last)).Milliseconds(), l.first
}
