package upgrade_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A member warns about its own open peer port, even if another member requests the check. That does not block upgrades.
func TestOpenPortWarns(t *testing.T) {
	for name, c := range map[string]struct {
		open int // index of the member
		opt  api.CheckOptions
		want api.Result // "" if there is no such check
	}{
		"its own":           {0, api.CheckOptions{}, api.Fail},
		"asked by a member": {0, api.CheckOptions{Here: true}, api.Fail},
		"skipped":           {0, api.CheckOptions{Skip: []string{api.CheckPort}}, api.Skipped},
		"that of another":   {1, api.CheckOptions{}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			crew := newStaticCluster("m1* m2 m3")
			crew.members[c.open].OpenPort = "192.0.2.1:7000"
			p := crew.at(t, NewMachine(t))
			defer p.End()
			synctest.Wait() // until Run has begun
			r, err := p.Check(t.Context(), c.opt)
			var k api.Check
			if i := slices.IndexFunc(r.Checks, func(k api.Check) bool { return k.ID == api.CheckPort }); i >= 0 {
				k = r.Checks[i]
			}
			if err != nil || !r.Ready || k.Result != c.want || c.want != "" && !strings.Contains(k.Seen, "192.0.2.1:7000") {
				t.Errorf("%s: ready %v, %+v, %v", name, r.Ready, k, err)
			}
		})
	}
}
