package main

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// A load is one client for each member, which writes new keys and never retries. Read its results after stop.
type load struct {
	stop func()

	mu      sync.Mutex
	written map[string]string // acknowledged
	failed  int
	lastErr error
	slowest time.Duration
}

func startLoad(ctx context.Context, nodes []*node, pause time.Duration) *load {
	var clients sync.WaitGroup
	running, cancel := context.WithCancel(ctx)
	l := &load{written: map[string]string{}}
	l.stop = func() {
		cancel()
		clients.Wait()
	}

	client := show.Client(true, nil)
	for _, node := range nodes {
		clients.Go(func() {
			for i := 0; running.Err() == nil; i++ {
				key := fmt.Sprint(node.id, "-", i)
				value := fmt.Sprint("value ", i)
				begin := time.Now()
				err := node.api.Call(ctx, client, http.MethodPut, "/"+key, value, nil)
				l.record(key, value, begin, err)
				time.Sleep(pause)
			}
		})
	}
	return l
}

// record counts the result of a write that started at begin.
func (l *load) record(key, value string, begin time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if err != nil {
		l.failed++
		l.lastErr = err
		return
	}
	l.written[key] = value
	l.slowest = max(l.slowest, time.Since(begin))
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
