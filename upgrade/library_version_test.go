package upgrade_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func wantCurrentLibraries(t *testing.T, asked *Proc, members int) {
	t.Helper()
	status, err := asked.Status(t.Context())
	if err != nil || len(status.Members) != members {
		t.Fatalf("the status has %d members, want %d: %v", len(status.Members), members, err)
	}
	for _, m := range status.Members {
		if m.LibraryVersion != features.LibraryVersion {
			t.Errorf("%s shows %q for %s, want %q", status.ObservedBy, m.LibraryVersion, m.ID, features.LibraryVersion)
		}
	}
}

func TestStatusShowsLibraryVersions(t *testing.T) {
	InBubble(t, "standalone", func(t *testing.T) {
		p := NewMachine(t).Boot()
		defer p.End()
		wantCurrentLibraries(t, p, 1)
	})
	InBubble(t, "cluster", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		for id := range f.Machines {
			wantCurrentLibraries(t, f.At(id), 3)
		}
	})
	InBubble(t, "fleet", func(t *testing.T) {
		ids := []string{"a", "b", "c"}
		f := NewServers(t, nil, ids...)
		f.Rest(5 * time.Second)
		for _, id := range ids {
			wantCurrentLibraries(t, f.At(id), 3)
		}
	})
}
