package pgtest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

var _ upgrade.Fleet = (*sqlcluster.Fleet)(nil)

var names atomic.Int64

// unique returns a name for a fleet, a schema or a role that no other test has.
func unique() string { return fmt.Sprint("test", names.Add(1)) }

// quick returns the Config of a new fleet with short heartbeat and eviction timeouts.
func quick() sqlcluster.Config {
	return sqlcluster.Config{Name: unique(), Heartbeat: 250 * time.Millisecond, Evict: 3 * time.Second}
}

// still returns the Config of a new fleet in which no member times out. Its members poll automatically only after a
// swap, or as the leader.
func still() sqlcluster.Config { return sqlcluster.Config{Name: unique(), Heartbeat: time.Hour} }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError wants an error that has all the parts in its text.
func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("error = %v, want one with %q", err, part)
		}
	}
}

// until calls ok until it returns nil.
func until(t *testing.T, ok func() error) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		err := ok()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("after a minute still: %v", err)
		}
	}
}

func execute(t *testing.T, text string, args ...any) {
	t.Helper()
	_, err := admin.ExecContext(t.Context(), text, args...)
	must(t, err)
}

// count returns how many rows of a fleet a table has.
func count(t *testing.T, table string, c sqlcluster.Config) (n int) {
	t.Helper()
	from := "leaderlast.upgrade_" + table
	if table == "chunks" {
		from += " JOIN leaderlast.upgrade_archives ON id = archive"
	}
	must(t, admin.QueryRowContext(t.Context(), "SELECT count(*) FROM "+from+" WHERE fleet = $1", c.Name).Scan(&n))
	return n
}

// write gives a key a value, whatever it had.
func write(t *testing.T, f *sqlcluster.Fleet, key, value string) tracking.Revision {
	t.Helper()
	_, old, err := f.Record().Load(t.Context(), key)
	must(t, err)
	rev, err := f.Record().Swap(t.Context(), key, old, []byte(value))
	must(t, err)
	return rev
}

func wantValue(t *testing.T, f *sqlcluster.Fleet, key, want string) {
	t.Helper()
	if got, _, err := f.Record().Load(t.Context(), key); string(got) != want || err != nil {
		t.Errorf("Load(%q) = %q, %v; want %q", key, got, err, want)
	}
}

// place returns the current position of f for Wait.
func place(t *testing.T, f *sqlcluster.Fleet) tracking.Revision {
	t.Helper()
	_, now, err := f.Record().Wait(t.Context(), "")
	must(t, err)
	return now
}

// wantChanged wants Wait to name these keys, joined by spaces, or "any".
func wantChanged(t *testing.T, f *sqlcluster.Fleet, since tracking.Revision, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	keys, _, err := f.Record().Wait(ctx, since)
	got := strings.Join(keys, " ")
	if keys == nil {
		got = "any"
	}
	if got != want || err != nil {
		t.Errorf("Wait = %s, %v; want %s", got, err, want)
	}
}

// A member is a process that has joined.
type member struct {
	*sqlcluster.Fleet
	cluster.Membership
	stop context.CancelFunc // ends its heartbeats
}

// start has f join. Its key is "member/" and its ID.
func start(t *testing.T, f *sqlcluster.Fleet, id cluster.MemberID) member {
	ctx, stop := context.WithCancel(t.Context())
	return member{f, f.Join(ctx, id, []string{"member/" + string(id)}), stop}
}

// join returns once f is a member.
func join(t *testing.T, f *sqlcluster.Fleet, id cluster.MemberID) member {
	t.Helper()
	m := start(t, f, id)
	_, err := m.Members(t.Context())
	must(t, err)
	return m
}

// sees returns nil if the view of m matches want: a list of IDs, with "*" after the leader and "?" after unhealthy
// members.
func (m member) sees(ctx context.Context, want string) error {
	members, err := m.Members(ctx)
	var ids []string
	for _, other := range members {
		id := string(other.ID)
		if other.Leader {
			id += "*"
		}
		if !other.Healthy {
			id += "?"
		}
		ids = append(ids, id)
	}
	if got := strings.Join(ids, " "); got != want || err != nil {
		return fmt.Errorf("%s sees %q, %v; want %q", m.Self(), got, err, want)
	}
	return nil
}

// wantView has m send a heartbeat, and then looks at its view.
func (m member) wantView(t *testing.T, want string) {
	t.Helper()
	must(t, m.Sync(t.Context()))
	must(t, m.sees(t.Context(), want))
}
