package statusof

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A failed turn leaves its times only in the transcript.
func TestTurnFromTheTranscript(t *testing.T) {
	at := func(second int) time.Time { return three().Run.Started.Add(time.Duration(second) * time.Second) }

	for name, c := range map[string]struct {
		lines []string // one a second, from 0
		want  *api.StatusTurn
	}{
		"done": {
			lines: []string{"granted", "prepared", "restarting", "rejoining", "accepted", "done"},
			want:  &api.StatusTurn{Began: at(0), Left: at(2), Back: at(3), Ended: at(5)},
		},
		"hangs": {
			lines: []string{"granted", "prepared", "restarting", "failed"},
			want:  &api.StatusTurn{Began: at(0), Left: at(2), Ended: at(3)},
		},
		"standalone, starts twice": {
			lines: []string{"granted", "prepared", "rejoining", "rejoining", "failed"},
			want:  &api.StatusTurn{Began: at(0), Left: at(1), Back: at(2), Ended: at(4)},
		},
		"released": {
			lines: []string{"granted", "claimed", "discarded"},
			want:  nil,
		},
		"beginning lost": {
			lines: []string{"restarting", "rejoining", "done"},
			want:  nil,
		},
	} {
		v := three()
		for i, line := range c.lines {
			own := tracking.Line{At: at(i), Member: "m2", Type: "member." + line}
			ofAnother := tracking.Line{At: at(99), Member: "m3", Type: "member.granted"}
			v.Run.Log = append(v.Run.Log, own, ofAnother)
		}

		if diff := cmp.Diff(c.want, Member(&v, v.Members[1]).Turn); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// Past 1,000 members a status has the times only of the turns that are in flight.
func TestTimesOfManyTurns(t *testing.T) {
	for members, wantEndedTimes := range map[int]bool{1000: true, 1001: false} {
		// The turn of m2 has ended, and that of m3 is in flight.
		v := three()
		v.Members = append(v.Members, make([]cluster.Member, members-len(v.Members))...)
		completeTurn(&v, "m2")
		v.Reports["m2"].Last.Began = v.Run.Started
		v.Run.Turns = []tracking.Turn{{Member: "m3", State: tracking.Claimed, Began: v.Now}}

		if got := statusTurn(&v, "m2") != nil; got != wantEndedTimes {
			t.Errorf("%d members: the ended turn has times = %t, want %t", members, got, wantEndedTimes)
		}
		if statusTurn(&v, "m3") == nil {
			t.Errorf("%d members: the turn in flight has no times, want them", members)
		}
	}
}
