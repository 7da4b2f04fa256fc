package rule

import (
	"fmt"
	"testing"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// checkedEvery returns the checks of a load balancer that gets answer at that interval, in seconds.
func checkedEvery(interval int, answer traffic.Counts) workload {
	return func(second int) traffic.Sample {
		if second%interval != 0 {
			return traffic.Sample{}
		}
		return traffic.Sample{Reached: true, Health: routes{"/healthz": answer}}
	}
}

func TestHealthPaths(t *testing.T) {
	var (
		ok     = traffic.Counts{Begun: 1, Good: 1}
		locked = traffic.Counts{Begun: 1, Rejected: 1}
		broken = traffic.Counts{Begun: 1, Failed: 1}
		passes = checkedEvery(1, ok)
	)

	// scanned adds a request for another unknown health path to every second of load.
	scanned := func(load workload) workload {
		return func(second int) traffic.Sample {
			sample := traffic.Sample{Health: routes{fmt.Sprint("/", second, "/health"): locked}}
			if answer, checked := load(second).Health["/healthz"]; checked {
				sample.Health["/healthz"] = answer
			}
			return sample
		}
	}

	tests := []struct {
		name     string
		old, new workload
		want     Verdict
		wantAt   int // if the verdict is conclusive
	}{
		{name: "as before", old: passes, new: passes, want: Fine},
		{name: "no longer checked", old: passes, new: steady(nil), want: Fine},
		{name: "locked", old: passes, new: checkedEvery(1, locked), want: Failed, wantAt: 16},
		{name: "locked, rare checks", old: checkedEvery(30, ok), new: checkedEvery(30, locked), want: Failed, wantAt: 31},
		{name: "locked, scanned", old: scanned(checkedEvery(5, ok)), new: checkedEvery(5, locked), want: Failed, wantAt: 16},
		{name: "locked later", old: passes, new: from(5, passes, checkedEvery(1, locked)), want: Degraded, wantAt: 21},
		{name: "fails", old: passes, new: checkedEvery(1, broken), want: Degraded, wantAt: 16},
		{name: "hangs", old: passes, new: checkedEvery(1, traffic.Counts{Begun: 1}), want: Degraded, wantAt: 16},
		{name: "a short warm-up", old: passes, new: from(12, checkedEvery(1, locked), passes), want: Doubt},
		{
			name: "a long warm-up, as before",
			old:  from(20, checkedEvery(1, broken), passes),
			new:  from(40, checkedEvery(1, broken), passes),
			want: Doubt,
		},
		{
			name:   "locked, after such a warm-up",
			old:    from(5, checkedEvery(1, broken), passes),
			new:    checkedEvery(1, locked),
			want:   Failed,
			wantAt: 16,
		},
		{
			name: "another client is refused until the balancer asks",
			old:  checkedEvery(30, ok),
			new:  from(29, checkedEvery(1, locked), passes),
			want: Doubt,
		},
		{name: "never passed", old: checkedEvery(1, locked), new: checkedEvery(1, locked), want: Fine},
		{
			name: "has changed with a role",
			old:  from(50, passes, from(60, checkedEvery(1, broken), passes)),
			new:  checkedEvery(1, broken),
			want: Fine,
		},
		{name: "was asked twice", old: checkedEvery(61, ok), new: checkedEvery(1, locked), want: Fine},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			found, at := worstFinding(New(baselineOf(tc.old, 120)), tc.new, 120)

			wantVerdict(t, found, tc.want)
			if tc.want >= Degraded && at != tc.wantAt {
				t.Errorf("the verdict came in second %d, want %d", at, tc.wantAt)
			}
		})
	}

	t.Run("in a rollback", func(t *testing.T) {
		j := New(baselineOf(passes, 120))
		j.OnlyOutages = true

		found, _ := worstFinding(j, checkedEvery(1, locked), 120)
		wantVerdict(t, found, Fine)
	})
}
