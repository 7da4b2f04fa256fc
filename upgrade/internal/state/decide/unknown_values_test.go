package decide

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// A state that only a newer library version knows is reported, and left unchanged.
func TestUnknown(t *testing.T) {
	for want, edit := range map[string]func(*View){
		`status "resting"`:         func(v *View) { v.Run.Status = "resting" },
		`wish "hurry"`:             func(v *View) { v.Run.Wish = "hurry" },
		`state of m2 "rehearsing"`: func(v *View) { v.turnOf2("rehearsing", nil) },
	} {
		v := three()
		edit(&v)

		wait := v.Unknown()
		if wait == nil || !strings.Contains(wait.Message, want) || !strings.Contains(wait.Message, "m1 runs 1") {
			t.Errorf("wait %+v, want one that names the %s and the version of m1", wait, want)
		}
		if step := v.Coordinate(); step.Do != ActNothing {
			t.Errorf("with the %s: step %+v, want none", want, step)
		}
	}
}

func TestKnownStateIsNotReported(t *testing.T) {
	v := three()
	v.turnOf2(tracking.Claimed, nil)

	if wait := v.Unknown(); wait != nil {
		t.Errorf("wait %+v, want none", wait)
	}
}
