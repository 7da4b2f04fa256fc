package httpapi_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// historian is a fake with a history.
type historian struct {
	*fake
	runs []tracking.Ending
}

func (h historian) History(context.Context) ([]tracking.Ending, error) { return h.runs, h.fail }

func TestHistory(t *testing.T) {
	past := historian{staged(), []tracking.Ending{
		{ID: "B", Kind: tracking.KindRollback, By: "jane <x>", From: "2", To: "1", Ended: at, Result: tracking.EndFinished, Text: "finished"},
		{ID: "A", Kind: tracking.KindUpgrade, From: "1", To: "2", Started: at, Ended: at, Result: tracking.EndFailed, Text: "failed: no room in /var/lib/kvd"},
	}}
	var mayRun atomic.Bool
	cfg := config(past.fake)
	cfg.Upgrader = past
	cfg.Authorize = func(_ *http.Request, right httpapi.Right) error {
		if right == httpapi.RightRun && !mayRun.Load() {
			return errors.New("only to look")
		}
		return nil
	}
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, handler(t, cfg)).URL}, Retries: -1})
	ask := func(want ...tracking.Ending) {
		t.Helper()
		got, err := c.History(t.Context())
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%v\n%s", err, diff)
		}
	}
	brief := past.runs[1]
	brief.Text = "failed: no room in a path of the server"
	ask(past.runs[0], brief)
	mayRun.Store(true)
	ask(past.runs...)

	past.fail = &upgrade.Refusal{Kind: upgrade.Unavailable, Reason: "RecordUnavailable", Message: "no leader"}
	if _, err := c.History(t.Context()); !errors.As(err, new(*upgrade.Refusal)) {
		t.Errorf("%v", err)
	}
}
