package faults

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade"
)

// start calls all hooks as a server would, and returns the failures in order.
func start(t *testing.T, way Kind) (wrong []string) {
	t.Helper()
	p, err := New(string(way), func(string, ...any) {})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if recover() != nil {
			wrong = append(wrong, "panics")
		}
	}()
	ended := false
	p.exit = func(code int) { ended = code == exitStatus }
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that no hook hangs
	data := filepath.Join(t.TempDir(), "data")
	good := bytes.Repeat([]byte("good data\n"), 5000)
	if err := os.WriteFile(data, good, 0o600); err != nil {
		t.Fatal(err)
	}
	at := func(place string, err error) {
		if err != nil {
			wrong = append(wrong, place+" fails")
		}
		if ended {
			wrong = append(wrong, place+" ends")
		}
		ended = false
	}
	at("begin", p.Begin())
	if p.Identity(upgrade.Identity{Version: "1"}).Version != "1" {
		wrong = append(wrong, "other version")
	}
	at("booted", p.Booted(ctx))
	at("opened", p.Opened(ctx, data))
	switch b, _ := os.ReadFile(data); {
	case bytes.Equal(b, good):
	case bytes.Contains(b, []byte("good")):
		wrong = append(wrong, "part of the data spoilt")
	default:
		wrong = append(wrong, "data spoilt")
	}
	at("serving", p.Serving())
	at("ready", p.Ready())
	at("ready again", p.Ready())
	if way != NoCatchUp {
		value, err := p.Apply("value")
		if at("apply", err); err == nil && value != "value" {
			wrong = append(wrong, "wrong value")
		}
	}
	return wrong
}

// Each fault takes effect at its documented stage, and at no other.
func TestKinds(t *testing.T) {
	want := map[Kind][]string{
		None:            nil,
		ExitsBeforeBoot: {"begin ends"},
		ExitsAtOnce:     {"booted ends"},
		Panics:          {"panics"},
		Hangs:           {"booted fails"},
		OtherVersion:    {"other version"},
		Corrupts:        {"opened ends", "data spoilt"},
		CorruptsHangs:   {"opened fails", "data spoilt"},
		Start:           {"serving fails"},
		ExitsLate:       nil, // exits only after a delay
		NeverReady:      {"ready fails", "ready again fails"},
		Flaps:           {"ready again fails"},
		NoCatchUp:       nil, // Apply does not return
		Rejects:         {"apply fails"},
		WrongValues:     {"wrong value"},
	}
	for way := range descriptions {
		if way == NoCapabilities {
			continue // needs a separate process
		}
		if got := start(t, way); !slices.Equal(got, want[way]) {
			t.Errorf("%q: %q, want %q", way, got, want[way])
		}
	}
	if _, err := New("no-such-way", nil); err == nil {
		t.Error("a way that there is not is taken")
	}
}

// Only writes fail, and only at the leader.
func TestFailsLeading(t *testing.T) {
	p, err := New(string(FailsLeading), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, leads := range []bool{false, true} {
		p.Joined(func() bool { return leads })
		for _, method := range []string{http.MethodGet, http.MethodPut} {
			w := httptest.NewRecorder()
			p.Handler(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(method, "/", nil))
			if failed := w.Code == http.StatusInternalServerError; failed != (leads && method == http.MethodPut) {
				t.Errorf("%s, leads %v: status %d", method, leads, w.Code)
			}
		}
	}
}
