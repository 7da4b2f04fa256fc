package events_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

var endedRun = runstate.Run{ID: "B", Status: tracking.Finished, Ended: time.Unix(0, 0).UTC()}

// notifierWith returns a Notifier whose outbox holds value, and a function that reads the outbox. It passes the IDs of
// delivered results to ended.
func notifierWith(t *testing.T, value string, ended func(id string)) (*events.Notifier, func() string) {
	store := trackingtest.NewMemory()
	if _, err := store.Swap(t.Context(), "outbox", "", []byte(value)); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	n := events.New(events.Config{
		Store: store, Log: log, Record: record.New(record.Config{Store: store, Log: log}),
		Ended:  func(_ context.Context, e tracking.Ending) error { ended(e.ID); return nil },
		Notify: func(context.Context, api.Notice) error { return nil },
	})
	return n, func() string {
		data, _, _ := store.Load(t.Context(), "outbox")
		return string(data)
	}
}

// Other library versions read these bytes. A result is delivered even if the outbox has a newer format.
func TestOutboxFormat(t *testing.T) {
	const later, end = `{"id":"A","later":{"x":1}}`, `{"id":"B","end":{"id":"B","product":"","kind":"upgrade",` +
		`"from":"","to":"","ended_at":"1970-01-01T00:00:00Z","result":"finished","text":""}}`
	for _, c := range []struct{ before, after string }{
		{`{"format":1,"more":true,"pending":[` + later + `],"seen":["A"]}`,
			`{"format":1,"more":true,"pending":[` + later + `,` + end + `],"seen":["A","B"]}`},
		{`{"format":1,"pend`, `{"format":1,"pending":[` + end + `],"seen":["B"]}`},
		{`{"format":2,"pending":{}}`, `{"format":2,"pending":{}}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			delivered := ""
			n, stored := notifierWith(t, c.before, func(id string) { delivered += id })
			leader := []cluster.Member{{ID: "m1", Leader: true, Healthy: true}}
			n.Observe(t.Context(), &decide.View{Self: "m1", Members: leader, Run: endedRun})
			if stored() != c.after {
				t.Errorf("%s became %s", c.before, stored())
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if n.Run(ctx); delivered != "B" {
				t.Errorf("with %s, %q was delivered", c.before, delivered)
			}
		})
	}
}

// A full outbox drops its oldest notices, and fits into the record even with the longest texts.
func TestFullOutboxKeepsEnds(t *testing.T) {
	const maxPending = 40
	n, stored := notifierWith(t, "{}", nil)
	n.Keep(t.Context(), &endedRun)
	for i := range maxPending + 2 {
		id := fmt.Sprint(i)
		n.Keep(t.Context(), &runstate.Run{ID: id, Status: tracking.Working, From: strings.Repeat("<", 5000)})
		var outbox struct {
			Pending []struct {
				ID     string
				Notice struct{ Run string }
			}
		}
		err := json.Unmarshal([]byte(stored()), &outbox)
		if all := outbox.Pending; err != nil || len(all) != min(i+2, maxPending) || all[0].ID != endedRun.ID ||
			all[len(all)-1].Notice.Run != id {
			t.Fatalf("after %d notices: %v, %v", i+1, all, err)
		}
	}
}
