package raftcluster_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// A hanging member does not delay a caller that ignores it.
func TestIgnoredIsNotAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newProbed(t, func(ctx context.Context, m cluster.Member) (cluster.Member, error) {
			if m.ID == "m3" {
				<-ctx.Done()
			}
			m.Healthy = true
			return m, ctx.Err()
		}, 1, "m2", "m3")
		m1, ctx := f.leader(), cluster.Ignore(t.Context(), "m3")
		until(t, "m2 healthy", func() bool {
			members, err := m1.member.Members(ctx)
			return err == nil && members[1].Healthy
		})
		time.Sleep(time.Minute) // let the cached probes expire
		begin := time.Now()
		members, err := m1.member.Members(ctx)
		if err != nil || len(members) != 3 || !members[1].Healthy || members[2].Healthy || time.Since(begin) > 500*time.Millisecond {
			t.Errorf("%+v, %v after %v", members, err, time.Since(begin))
		}
	})
}
