package decide

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A failed turn, or one taken by an older library version, leaves its times only in the transcript.
func TestTurnFromTheTranscript(t *testing.T) {
	at := func(second int) time.Time { return three().Run.Started.Add(time.Duration(second) * time.Second) }
	for name, c := range map[string]struct {
		lines []string // one a second, from 0
		want  *api.StatusTurn
	}{
		"done": {[]string{"granted", "prepared", "restarting", "rejoining", "accepted", "done"},
			&api.StatusTurn{Began: at(0), Left: at(2), Back: at(3), Ended: at(5)}},
		"hangs": {[]string{"granted", "prepared", "restarting", "failed"}, &api.StatusTurn{Began: at(0), Left: at(2), Ended: at(3)}},
		"standalone, starts twice": {[]string{"granted", "prepared", "rejoining", "rejoining", "failed"},
			&api.StatusTurn{Began: at(0), Left: at(1), Back: at(2), Ended: at(4)}},
		"released":       {[]string{"granted", "claimed", "discarded"}, nil},
		"beginning lost": {[]string{"restarting", "rejoining", "done"}, nil},
	} {
		v := three()
		for i, line := range c.lines {
			v.Run.Log = append(v.Run.Log, tracking.Line{At: at(i), Member: "m2", Type: "member." + line},
				tracking.Line{At: at(99), Member: "m3", Type: "member.granted"})
		}
		if diff := cmp.Diff(c.want, v.StatusMember(v.Members[1]).Turn); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// Past 1,000 members a status has the times only of the turns that are in flight.
func TestTimesOfManyTurns(t *testing.T) {
	for size, want := range map[int]bool{1000: true, 1001: false} {
		v := three()
		v.Members = append(v.Members, make([]cluster.Member, size-len(v.Members))...)
		v.done("m2")
		v.Reports["m2"].Last.Began = v.Run.Started
		v.Run.Turns = []tracking.Turn{{Member: "m3", State: tracking.Claimed, Began: v.Now}}
		if over, inFlight := v.statusTurn("m2"), v.statusTurn("m3"); (over != nil) != want || inFlight == nil {
			t.Errorf("%d members: the turn that is over has %+v, the one in flight %+v", size, over, inFlight)
		}
	}
}
