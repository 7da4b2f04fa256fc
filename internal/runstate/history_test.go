package runstate

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
)

func TestHistoryRoundTrip(t *testing.T) {
	var h History
	fill(reflect.ValueOf(&h).Elem())
	h.Format = Format
	data, err := h.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := DecodeHistory(data)
	if diff := cmp.Diff(h, got); diff != "" || err != nil {
		t.Errorf("%v\n%s", err, diff)
	}
	if data, err := (History{}).Encode(); err != nil || string(data) != `{"format":1,"runs":[]}` {
		t.Errorf("none: %s, %v", data, err)
	}
}

// Unknown fields are preserved in the history and in each of its runs. A newer format is not overwritten, and a damaged
// value is not treated as empty.
func TestHistoryOfNewerVersions(t *testing.T) {
	newer := `{"format":1,"runs":[{"id":"A","product":"kvd","kind":"upgrade","from":"1","to":"2","ended_at":"2026-11-22T12:02:41Z","result":"finished","text":"x","mood":"good"}],"pages":3}`
	h, err := DecodeHistory([]byte(newer))
	if err != nil {
		t.Fatal(err)
	}
	data, err := h.With(tracking.Ending{ID: "B", Ended: at}).Encode()
	if err != nil || !strings.Contains(string(data), `"mood":"good"`) || !strings.Contains(string(data), `"pages":3`) {
		t.Errorf("%s, %v", data, err)
	}
	if h, err = DecodeHistory([]byte(`{"format":2,"runs":7}`)); !errors.Is(err, tracking.ErrFormat) {
		t.Errorf("format 2: %v", err)
	}
	if _, err := h.Encode(); !errors.Is(err, tracking.ErrFormat) {
		t.Errorf("written over format 2: %v", err)
	}
	if _, err := DecodeHistory([]byte(`{"format":1,"runs":[{]}`)); !errors.Is(err, tracking.ErrDamaged) {
		t.Errorf("damaged: %v", err)
	}
}

func TestHistoryKeepsTheLatest(t *testing.T) {
	var h History
	for i := range MaxHistory + 5 {
		before := h
		h = h.With(tracking.Ending{ID: fmt.Sprint(i)})
		if before.Has(fmt.Sprint(i)) {
			t.Fatal("the one before has changed")
		}
	}
	if len(h.Runs) != MaxHistory || h.Has("4") || !h.Has("5") || h.Runs[MaxHistory-1].ID != "24" {
		t.Errorf("%d runs, from %s", len(h.Runs), h.Runs[0].ID)
	}
}

func TestEnding(t *testing.T) {
	run := Run{ID: "A", Kind: tracking.KindUpgrade, Archive: Archive{Product: "kvd", Version: "2"}, From: "1",
		By:      "jane\nroot",
		Started: at.Add(-1e9), Ended: at, FinalState: strings.Repeat("x", 2*maxText)}
	for name, c := range map[string]struct {
		edit func(*Run)
		want string // "" if it has not ended
	}{
		"works":                       {func(r *Run) { r.Status, r.Ended = tracking.Working, r.Removed }, ""},
		"none":                        {func(r *Run) { *r = Run{} }, ""},
		"finished":                    {func(r *Run) { r.Status = tracking.Finished }, tracking.EndFinished},
		"finished, and removed":       {func(r *Run) { r.Removed = at }, tracking.EndFinished},
		"failed":                      {func(r *Run) { r.Status, r.Reason = tracking.Failed, "PutBack" }, tracking.EndFailed},
		"failed, and removed":         {func(r *Run) { r.Reason = "PutBack" }, tracking.EndFailed},
		"cancelled":                   {func(r *Run) { r.Status, r.Reason = tracking.Failed, "Cancelled" }, tracking.EndCancelled},
		"cancelled, and failed":       {func(r *Run) { r.Status, r.Wish, r.Reason = tracking.Failed, tracking.Cancel, "PutBack" }, tracking.EndCancelled},
		"the same, and removed since": {func(r *Run) { r.Reason, r.Log = "PutBack", []tracking.Line{{Type: "run.cancelling"}} }, tracking.EndCancelled},
	} {
		r := run
		c.edit(&r)
		e, ended := r.Ending()
		if ended != (c.want != "") || e.Result != c.want {
			t.Errorf("%s: %v, %q, want %q", name, ended, e.Result, c.want)
		}
		if ended && (e.By != `jane\nroot` || len(e.Text) > maxText || e.Took() != 1e9 || e.To != "2") {
			t.Errorf("%s: %+v", name, e)
		}
	}
}
