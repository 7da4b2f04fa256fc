package upgrade_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A release that was rolled back is kept. No member offers it, and a rollback goes there only by name.
func TestRollbackThatLeadsForward(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		before func(*Cluster)
		left   string // by all members; "" if by one
	}{
		"upgrade":                  {func(f *Cluster) { f.MustUpgrade("1.1.0"); f.MustRollBackTo("1.0.0"); f.Unstage() }, "1.1.0"},
		"and another is staged":    {func(f *Cluster) { f.MustUpgrade("1.1.0"); f.MustRollBackTo("1.0.0"); Stage(f.T, f.At("m1"), "1.2.0") }, "1.1.0"},
		"a version without order":  {func(f *Cluster) { f.MustUpgrade("nightly"); f.MustRollBackTo("1.0.0"); f.Unstage() }, "nightly"},
		"an older one, as upgrade": {func(f *Cluster) { f.MustUpgrade("0.9.0"); f.MustRollBackTo("1.0.0"); f.Unstage() }, "0.9.0"},
		"canary":                   {func(f *Cluster) { f.UpgradePartly("1.1.0"); f.MustRollBackTo("1.0.0"); f.Unstage() }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := NewCluster(t, "m1", "m2", "m3")
				c.before(f)
				f.Rest()
				for id := range f.Machines {
					s, err := f.At(id).Status(f.Ctx)
					f.Must(err)
					if way := s.Rollback; way.To != "" || c.left != "" && !slices.Equal(way.ByName, []string{c.left}) {
						t.Errorf("%s offers %+v", id, way)
					}
				}
				if c.left != "" {
					_, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{To: c.left})
					if f.Must(err); f.Ends().Reason != "" || strings.Count(f.Versions(), c.left) != 3 {
						t.Errorf("the members run %s", f.Versions())
					}
				}
			})
		})
	}
}
