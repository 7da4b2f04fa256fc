package main

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// A load is one client for each member, which writes new keys and never retries. Read its results after Stop.
type load struct {
	*show.Load

	mu      sync.Mutex
	written map[string]string // acknowledged
	slowest time.Duration
}

func startLoad(ctx context.Context, nodes []*node, pause time.Duration) *load {
	l := &load{Load: show.NewLoad(ctx), written: map[string]string{}}
	client := show.Client(true, nil)
	for _, node := range nodes {
		writes := 0
		l.Add(pause, func() error {
			key := fmt.Sprint(node.id, "-", writes)
			value := fmt.Sprint("value ", writes)
			writes++

			begin := time.Now()
			err := node.api.Call(ctx, client, http.MethodPut, "/"+key, value, nil)
			if err == nil {
				l.record(key, value, time.Since(begin))
			}
			return err
		})
	}
	return l
}

// record remembers an acknowledged write.
func (l *load) record(key, value string, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written[key] = value
	l.slowest = max(l.slowest, took)
}

// wrong counts the acknowledged writes that are missing or different in values.
func (l *load) wrong(values map[string]string) (n int) {
	for key, value := range l.written {
		if values[key] != value {
			n++
		}
	}
	return n
}
