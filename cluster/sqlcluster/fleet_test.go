package sqlcluster

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
)

var errRefused = errors.New("the connection is refused")

// unreachable is a database that cannot be reached.
type unreachable struct{}

func (unreachable) Connect(context.Context) (driver.Conn, error) { return nil, errRefused }
func (unreachable) Driver() driver.Driver                        { return nil }

func openUnreachable(t *testing.T) *sql.DB {
	db := sql.OpenDB(unreachable{})
	t.Cleanup(func() { db.Close() })
	return db
}

// callAll returns the errors of all calls of f.
func callAll(ctx context.Context, f *Fleet) map[string]error {
	errs, d := map[string]error{}, archive.DigestOf(nil)
	_, _, errs["Load"] = f.Record().Load(ctx, "k")
	_, errs["Swap"] = f.Record().Swap(ctx, "k", "", nil)
	_, _, errs["Wait"] = f.Record().Wait(ctx, "")
	_, errs["Put"] = f.Archives().Put(ctx, "", strings.NewReader(""))
	_, _, errs["Open"] = f.Archives().Open(ctx, d)
	errs["Delete"] = f.Archives().Delete(ctx, d)
	f.Archives().List(ctx)(func(_ archive.Info, err error) bool { errs["List"] = err; return true })
	m := f.Join(ctx, "a", nil)
	_, errs["Members"] = m.Members(ctx)
	errs["Sync"] = m.Sync(ctx)
	errs["TransferLeadership"] = m.TransferLeadership(ctx, "b")
	errs["Leave"] = f.Leave(ctx, "b")
	return errs
}

func TestEveryCallNamesWhatIsWrongWithTheConfig(t *testing.T) {
	db := openUnreachable(t)
	for _, c := range []struct {
		want string
		f    *Fleet
	}{
		{"nil *sql.DB", New(nil, Config{})},
		{"Config.Name", New(db, Config{Name: "a\x00"})},
		{"Config.Name", New(db, Config{Name: strings.Repeat("n", 201)})},
		{"Config.Schema", New(db, Config{Schema: "\xff"})},
		{"Config.Schema", New(db, Config{Schema: strings.Repeat("s", 64)})},
		{"Config.Heartbeat", New(db, Config{Heartbeat: 5})},
		{"Config.Evict", New(db, Config{Evict: time.Second})},
		{"Config.Readers", New(db, Config{Readers: -1})},
	} {
		for call, err := range callAll(t.Context(), c.f) {
			if !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s = %v, want fs.ErrInvalid and %q", call, err, c.want)
			}
		}
	}
}

func TestEveryCallCarriesTheCauseOfTheDriver(t *testing.T) {
	for call, err := range callAll(t.Context(), New(openUnreachable(t), Config{})) {
		if !errors.Is(err, errRefused) {
			t.Errorf("%s = %v, want %v", call, err, errRefused)
		}
	}
}

func TestJoinIsRefused(t *testing.T) {
	f := New(openUnreachable(t), Config{})
	refused := func(id cluster.MemberID, key, want string) {
		t.Helper()
		if _, err := f.Join(t.Context(), id, []string{key}).Members(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Members of %q with the key %q = %v, want %q", id, key, err, want)
		}
	}
	refused("", "k", "member ID")
	refused("a", "two keys", `key "two keys"`)
	f.Join(t.Context(), "a", nil)
	refused("b", "k", "joined before")
}

func TestIdleCostAtAnySize(t *testing.T) {
	for _, n := range []int{1, 3, 100, 300, 301, 1000, 10_000, 100_000} {
		each := 1 / pollDelay(time.Hour, interval(Config{}.withDefaults().Heartbeat, n)).Seconds()
		if each > 1 || each*float64(n) > 300 {
			t.Errorf("%d members send %.2f statements a second each, and %.0f in all", n, each, each*float64(n))
		}
	}
}

func TestPollsSlowDownAfterASwap(t *testing.T) {
	for idle, want := range map[time.Duration]time.Duration{0: fastestPoll, time.Second: 250 * time.Millisecond, time.Minute: time.Second} {
		if got := pollDelay(idle, time.Second); got != want {
			t.Errorf("the pause %v after a swap is %v, want %v", idle, got, want)
		}
	}
}

func TestHistoryIsBoundedAndNeverNamesTooFewKeys(t *testing.T) {
	var h history
	h.restart(point{})
	var places []string
	for rev := range int64(keptChanges) {
		places = append(places, h.position())
		h.advance(point{Rev: rev + 1}, []string{fmt.Sprint("a", rev), fmt.Sprint("b", rev), fmt.Sprint("c", rev)})
	}
	if len(h.changes) > keptChanges+3 {
		t.Errorf("%d changes are kept", len(h.changes))
	}
	oldest := slices.IndexFunc(places, func(place string) bool { _, known := h.after(place); return known })
	if oldest < 0 {
		t.Fatal("no place is known")
	}
	if keys, _ := h.after(places[oldest]); len(keys) != 3*(keptChanges-oldest) {
		t.Errorf("%d keys are named after the place %d, want %d", len(keys), oldest, 3*(keptChanges-oldest))
	}
}
