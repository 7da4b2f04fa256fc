package upgrade_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// extraField is the name of the field that only the later build knows.
const extraField = "further"

// A build is the record as one of two releases uses it. The later one adds a field to every object that it writes.
type build struct {
	tracking.Store
	later bool
	all   *builds
}

// builds tracks which objects in the record must have the extra field.
type builds struct {
	t     *testing.T
	mu    sync.Mutex
	marks map[string]bool
}

func (b build) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	d := json.NewDecoder(bytes.NewReader(value))
	d.UseNumber()
	var v map[string]any
	if len(value) == 0 || d.Decode(&v) != nil {
		return b.Store.Swap(ctx, key, old, value)
	}
	b.all.mu.Lock()
	defer b.all.mu.Unlock()
	marks := map[string]bool{}
	whose := "boot" // each process creates a new report
	if key == runstate.KeyRun || key == runstate.KeyPlan {
		whose = "id"
	}
	b.mark(marks, fmt.Sprint(key, " ", v[whose]), v)
	if b.later {
		var err error
		if value, err = json.Marshal(v); err != nil {
			return "", err
		}
	}
	rev, err := b.Store.Swap(ctx, key, old, value)
	if err != nil {
		return rev, err
	}
	for where, there := range marks {
		if !there && b.all.marks[where] {
			b.all.t.Errorf("the earlier build has dropped what the later one knows of %s: %s", where, value)
		}
		b.all.marks[where] = there
	}
	return rev, nil
}

// mark records whether v, and each object in it, has the extra field.
func (b build) mark(marks map[string]bool, where string, v map[string]any) {
	if b.later {
		v[extraField] = map[string]any{"deep": []any{1, "two"}}
	}
	marks[where] = v[extraField] != nil
	if archive, ok := v["archive"].(map[string]any); ok {
		b.mark(marks, where+", archive", archive)
	}
	turns, _ := v["turns"].([]any)
	for _, x := range turns {
		if turn := x.(map[string]any); turn["state"] != string(tracking.Granted) { // a new one has none yet
			b.mark(marks, fmt.Sprint(where, ", turn of ", turn["member"]), turn)
		}
	}
}

// A cluster upgrades to a release with more fields in the record, and to one with fewer. Under either leader, each
// release continues from the other's writes and drops no field.
func TestBuildsWithExtraFields(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	states := []tracking.State{tracking.Prepared}
	if tiertest.Runs(t, tiertest.Proof) {
		states = append(states, "", tracking.Granted, tracking.Rejoining)
	}
	for _, later := range []string{"1.1.0", "1.0.0"} {
		for _, state := range states {
			InBubble(t, fmt.Sprintf("%s has more, the leader dies while m3 is %q", later, state), func(t *testing.T) {
				f := NewCluster(t, "m1", "m2", "m3")
				all := &builds{t: t, marks: map[string]bool{}}
				for id, m := range f.Machines {
					m.Edit = func(c *Config) { c.Tracking = build{c.Tracking, c.Started.Identity.Version == later, all} }
					f.At(id).Kill(ErrKilled) // so that it takes the new configuration
				}
				settles(f)
				if state != "" {
					f.Once(InState("m3", state), func() { f.At(f.Leader()).Kill(ErrKilled) })
				}
				f.Start("m2", StartOptions{})
				if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
					t.Errorf("ended %s: %s, with %s", r.Status, r.FinalState, f.Versions())
				}
				all.mu.Lock()
				defer all.mu.Unlock()
				kept := 0
				for _, there := range all.marks {
					if there {
						kept++
					}
				}
				if kept == 0 {
					t.Error("no further field was ever written")
				}
			})
		}
	}
}

// Members never modify a run in a format that they do not know. They report that, and continue once it is readable.
func TestBuildsWithNewerFormat(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, state := range []tracking.State{tracking.Granted, tracking.Prepared, tracking.Rejoining} {
		InBubble(t, string(state), func(t *testing.T) {
			f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
			swap := func(old, by string) (before []byte) {
				before, rev, err := f.Record.Load(t.Context(), runstate.KeyRun)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := f.Record.Swap(t.Context(), runstate.KeyRun, rev, bytes.Replace(before, []byte(old),
					[]byte(by), 1)); err != nil {
					t.Fatal(err)
				}
				return before
			}
			f.Once(InState("m2", state), func() { swap(`{"format":1,`, `{"format":2,`) })
			Stage(t, f.At("m1"), "1.1.0")
			if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			was, versions := f.Out, f.Versions()
			read, _, err := f.Record.Load(t.Context(), runstate.KeyRun)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(6 * time.Minute)
			if _, err := f.At("m3").Status(t.Context()); !errors.Is(err, tracking.ErrFormat) {
				t.Errorf("Status = %v, want tracking.ErrFormat", err)
			}
			if now := swap(`{"format":2,`, `{"format":1,`); !bytes.Equal(now, read) {
				t.Errorf("it was written over:\n%s\nwas\n%s", now, read)
			}
			if len(f.Out) != len(was) || f.Versions() != versions {
				t.Errorf("%s restarted, and it is %s; it was %s", f.Out, f.Versions(), versions)
			}
			if r := f.Ends(); r.Status != tracking.Finished {
				t.Errorf("ended %s: %s", r.Status, r.FinalState)
			}
		})
	}
}
