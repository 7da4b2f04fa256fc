package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// lastTurn is a run in which the leader m1 is prepared for its turn, and waits for the trial of a successor.
func lastTurn() View {
	v := watching("m2", "m3")
	v.Run.Turns = []tracking.Turn{{
		Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1",
		LeaderTrial: v.Run.Takeover,
	}}
	return v
}

// The last voter keeps waiting for the trial when leadership moves.
func TestTakeoverInTheLeadersTrial(t *testing.T) {
	takeOver := func(v *View, id string) {
		v.lead(id)
		leader := *v
		leader.Self = id
		leader.Boot = v.Reports[id].Boot
		v.Run = leader.Coordinate().Run
	}

	for name, c := range map[string]struct {
		elections func(*View)
		want      action // of the old leader
	}{
		"one election": {
			elections: func(v *View) { takeOver(v, "m2") },
			want:      ActNothing,
		},
		"two elections": {
			elections: func(v *View) {
				takeOver(v, "m2")
				takeOver(v, "m3")
			},
			want: ActNothing,
		},
	} {
		v := lastTurn()
		c.elections(&v)

		if got := Next(v).Do; got != c.want {
			t.Errorf("%s: m1 does %q, want %q", name, got, c.want)
		}
	}
}

// The leader never chooses a damaged replica as its successor, although each attempt goes to the next candidate.
func TestDamagedMemberIsNoSuccessor(t *testing.T) {
	refused := writesWait("m1:prepared", " "+reasons.HandOverRefused+" m1")

	for name, c := range map[string]struct {
		damaged  []string
		excluded []string
		want     outcome
	}{
		"the first is damaged":  {damaged: []string{"m2"}, want: writesTurns("m1:prepared to m3")},
		"the second is damaged": {damaged: []string{"m3"}, want: writesTurns("m1:prepared to m2")},
		"both are damaged":      {damaged: []string{"m2", "m3"}, want: refused},

		"one of those is excluded": {damaged: []string{"m2", "m3"}, excluded: []string{"m3"}, want: refused},
	} {
		v := lastTurn()
		v.Plan.Forgotten = c.excluded
		for _, id := range c.damaged {
			v.report(id, func(r *runstate.Report) {
				r.Standing = runstate.Standing{Boot: r.Boot, Damaged: "its checksum differs"}
			})
		}

		for attempts := range 3 {
			v.Local.TransferAttempts = attempts
			if got := outcomeOf(v); got != c.want {
				t.Errorf("%s, after %d attempts: got %+v, want %+v", name, attempts, got, c.want)
			}
		}
	}
}

// Damage that an earlier process has reported does not keep a member from being the successor.
func TestOutdatedDamageIsIgnored(t *testing.T) {
	v := lastTurn()
	v.report("m2", func(r *runstate.Report) {
		r.Standing = runstate.Standing{Boot: "earlier", Damaged: "its checksum differs"}
	})

	want := writesTurns("m1:prepared to m2")
	if got := outcomeOf(v); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
