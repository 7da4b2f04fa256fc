package committest

import (
	"slices"
	"testing"
)

// A recorder notes the tier for which a test leaves work.
type recorder struct {
	testing.TB
	deferred string
}

func (r *recorder) Attr(_, value string) { r.deferred = value }

// A test that omits commits is marked, as having work left for the proof tier.
func TestSelected(t *testing.T) {
	all := released()
	n := len(all)
	for _, c := range []struct {
		tier, first string
		want        []string
		deferred    string
	}{
		{"", First, all[:1], "proof"},
		{"ci", First, all[:1], "proof"},
		{"ci", FirstFleet, []string{FirstFleet}, "proof"},
		{"ci", all[n-1], all[n-1:], ""},
		{"proof", First, all, ""},
		{"proof", FirstFleet, all[2:], ""},
	} {
		t.Setenv("LEADERLAST_TIER", c.tier)
		r := &recorder{TB: t}
		if got := selected(r, c.first); !slices.Equal(got, c.want) || r.deferred != c.deferred {
			t.Errorf("%+v: got %v, deferred to %q", c, got, r.deferred)
		}
	}
}
