package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// frozenRecord is an Upgrader whose record never changes.
type frozenRecord struct {
	Upgrader
	waiting atomic.Pointer[tracking.Waiting]
}

func (f *frozenRecord) Status(context.Context) (api.Status, error) {
	return api.Status{Schema: api.StatusSchema, Status: "working", Revision: 7, Waiting: f.waiting.Load()}, nil
}

func (f *frozenRecord) MaxArchive() int64 { return 1 }

func (f *frozenRecord) Wait(ctx context.Context, since tracking.Revision) (tracking.Revision, error) {
	if since != "" {
		<-ctx.Done()
	}
	return "7", ctx.Err()
}

// A watch reports a full disk, even though the record cannot change then.
func TestWatchReportsAShortage(t *testing.T) { watchReports(t, api.ReasonOutOfResources) }

func TestWatchReportsStalledEngine(t *testing.T) { watchReports(t, reasons.NotRunning) }

func watchReports(t *testing.T, reason string) {
	record := &frozenRecord{}
	h, err := New(Config{Upgrader: record, Authorize: func(*http.Request, Right) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(h)
	defer srv.Close()
	client, err := NewClient(ClientConfig{Servers: []string{srv.URL}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for e, err := range client.Watch(ctx, WatchOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		if e.Type == EventStatus && e.Status.Waiting != nil {
			return
		}
		record.waiting.Store(&tracking.Waiting{Reason: reason})
	}
	t.Error("the watch has ended")
}
