package upgrade_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The title of a passing check makes no false claim about the cluster.
func TestCheckTitles(t *testing.T) {
	gone := []string{"m3"}
	for _, tt := range []struct {
		members  string
		opt      api.CheckOptions
		id, want string
	}{
		{"m1* m2 m3", api.CheckOptions{}, api.CheckMembers, "All members answer."},
		{"m1* m2 m3! m4 m5", api.CheckOptions{Forget: gone}, api.CheckMembers, "not counting m3."},
		{"m1* m2 m3", api.CheckOptions{}, api.CheckQuorum, "can restart safely."},
		{"m1* m2 m3!", api.CheckOptions{}, api.CheckQuorum, "once the others answer."},
		{"m1* m2 m3!", api.CheckOptions{Forget: gone, AllowOutage: true}, api.CheckQuorum, "that outage is allowed."},
	} {
		t.Run(tt.want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newStaticCluster(tt.members).at(t, NewMachine(t))
				defer p.End()
				r, err := p.Check(t.Context(), tt.opt)
				if err != nil {
					t.Fatal(err)
				}
				k := r.Checks[slices.IndexFunc(r.Checks, func(k api.Check) bool { return k.ID == tt.id })]
				if k.Result != api.Pass || !strings.HasSuffix(k.Title, tt.want) {
					t.Errorf("%s: %s %q, want %q", tt.members, k.Result, k.Title, tt.want)
				}
			})
		})
	}
}
