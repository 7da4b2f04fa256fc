package main

import (
	"context"
	"net/http"
	"path/filepath"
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

// underLoad runs step while four clients read and write, on new and on reused connections. It records their results.
func (d *demo) underLoad(ctx context.Context, step show.Step) error {
	caller, err := show.NewCaller(filepath.Join(d.Dir, "data"))
	if err != nil {
		return err
	}
	load := show.NewLoad(ctx)
	defer load.Stop()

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
			return err
		}

		client := show.Client(c.newConnections, nil)
		defer client.CloseIdleConnections()
		load.Add(2*time.Millisecond, func() error { return caller.Call(ctx, client, c.method, path, c.body, nil) })
	}

	err = step(ctx)

	seen := load.Stop()
	d.sum.Requests = seen.Sent
	d.sum.Failed = len(seen.Failures)
	d.sum.LongestGapMS = seen.LongestGap.Milliseconds()
	if d.sum.Failed > 0 {
		d.sum.FirstFailure = seen.Failures[0].Error()
	}
	return err
}
