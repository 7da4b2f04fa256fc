package events

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
)

func outboxWith(t *testing.T, value string) *outbox {
	o := &outbox{store: trackingtest.NewMemory(), log: slog.New(slog.DiscardHandler)}
	if _, err := o.store.Swap(t.Context(), recordKey, "", []byte(value)); err != nil {
		t.Fatal(err)
	}
	return o
}

// Other library versions read these bytes.
func TestOutboxFormat(t *testing.T) {
	const later, end = `{"id":"A","later":{"x":1}}`, `{"id":"B","end":{"id":"B","product":"","kind":"","from":"","to":"",` +
		`"ended_at":"0001-01-01T00:00:00Z","result":"","text":""}}`
	for _, c := range []struct {
		before, after string
		err           error
	}{
		{`{"format":1,"more":true,"pending":[` + later + `],"seen":["A"]}`,
			`{"format":1,"more":true,"pending":[` + later + `,` + end + `],"seen":["A","B"]}`, nil},
		{`{"format":1,"pend`, `{"format":1,"pending":[` + end + `],"seen":["B"]}`, nil},
		{`{"format":2,"pending":{}}`, `{"format":2,"pending":{}}`, tracking.ErrFormat},
	} {
		o := outboxWith(t, c.before)
		o.add(message{ID: "B", End: &tracking.Ending{ID: "B"}})
		pending, err := o.sync(t.Context())
		data, _, _ := o.store.Load(t.Context(), recordKey)
		if !errors.Is(err, c.err) || string(data) != c.after || len(pending) == 0 || pending[len(pending)-1].ID != "B" {
			t.Errorf("%s became %s: %v, %v", c.before, data, pending, err)
		}
	}
}

func TestFullOutboxKeepsEnds(t *testing.T) {
	o, long := outboxWith(t, "{}"), strings.Repeat("<", 5000)
	o.add(message{ID: "end", End: &tracking.Ending{}})
	for i := range maxPending + 2 {
		o.add(noticeMessage(&tracking.Run{}, "upgrade.waiting", "", fmt.Sprint(i), tracking.Run{}.Started, long))
		if pending, err := o.sync(t.Context()); err != nil || len(pending) != min(i+2, maxPending) || pending[0].ID != "end" {
			t.Fatalf("after %d notices: %d pending, %v", i+1, len(pending), err)
		}
	}
}
