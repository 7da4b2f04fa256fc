package fleettest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// sees fails the test unless s lists these members: the leader with a star, and those that are not healthy with a "?".
func sees(t *testing.T, s cluster.Membership, want string) {
	t.Helper()
	members, err := s.Members(t.Context())
	var all []string
	for _, m := range members {
		name := string(m.ID)
		if m.Leader {
			name += "*"
		}
		if !m.Healthy {
			name += "?"
		}
		all = append(all, name)
	}
	if got := strings.Join(all, " "); got != want || err != nil {
		t.Fatalf("%s sees %q, %v; want %q", s.Self(), got, err, want)
	}
}

func mustSwap(t *testing.T, h *Handle, key string, old tracking.Revision, value string) tracking.Revision {
	t.Helper()
	rev, err := h.Record().Swap(t.Context(), key, old, []byte(value))
	if err != nil {
		t.Fatal(err)
	}
	return rev
}

func TestMemoryCountsSilenceWithoutOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMemory(MemoryConfig{})
		ctx, stop := context.WithCancel(t.Context())
		m.Handle().Join(ctx, "a", nil)
		b := m.Handle().Join(t.Context(), "b", nil)
		time.Sleep(time.Hour)
		stop()
		time.Sleep(5*time.Second - 1)
		m.SetAway(true)
		time.Sleep(time.Hour)
		m.SetAway(false)
		sees(t, b, "a* b")
		time.Sleep(time.Nanosecond)
		sees(t, b, "a? b*")
		time.Sleep(5*time.Minute - 5*time.Second - 1)
		sees(t, b, "a? b*")
		time.Sleep(time.Nanosecond)
		sees(t, b, "b*")
	})
}

func TestMemoryEvictsAProcessThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, ctx := NewMemory(MemoryConfig{}), t.Context()
		h := m.Handle()
		a, b := h.Join(ctx, "a", []string{"of/a"}), m.Handle().Join(ctx, "b", nil)
		mustSwap(t, h, "of/a", "", "report")
		_, since, _ := h.Record().Wait(ctx, "")
		time.AfterFunc(time.Second, func() { h.SetAway(true) })
		if _, _, err := h.Record().Wait(ctx, since); err == nil {
			t.Error("a Wait that is under way outlasts the connection")
		}
		if _, err := a.Members(ctx); err == nil {
			t.Error("Members answers without a connection")
		}
		time.Sleep(time.Hour)
		sees(t, b, "b*")
		h.SetAway(false)
		sees(t, b, "a b*")
		if keys, _, err := h.Record().Wait(ctx, since); keys != nil || err != nil {
			t.Errorf("Wait after the eviction = %q, %v; want any key", keys, err)
		}
		if v, rev, err := h.Record().Load(ctx, "of/a"); v != nil || rev != "" || err != nil {
			t.Errorf("Load after the eviction = %q, %q, %v", v, rev, err)
		}
	})
}

func TestMemoryLosesCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, ctx := NewMemory(MemoryConfig{}), t.Context()
		h := m.Handle()
		kept := mustSwap(t, h, "k", "", "kept")
		_, before, _ := h.Record().Wait(ctx, "")
		restore := m.Backup()
		issued := []tracking.Revision{kept, mustSwap(t, h, "k", kept, "lost")}
		_, after, _ := h.Record().Wait(ctx, "")
		time.AfterFunc(time.Second, restore)
		for _, since := range []tracking.Revision{after, before} {
			if keys, _, err := h.Record().Wait(ctx, since); keys != nil || err != nil {
				t.Errorf("Wait from %q = %q, %v; want any key", since, keys, err)
			}
		}
		if v, rev, err := h.Record().Load(ctx, "k"); string(v) != "kept" || rev != kept || err != nil {
			t.Errorf("Load = %q, %q, %v; want what the backup has", v, rev, err)
		}
		if rev := mustSwap(t, h, "k", kept, "new"); slices.Contains(issued, rev) {
			t.Errorf("revision %q is issued twice", rev)
		}
	})
}
