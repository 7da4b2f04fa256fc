package statusof

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A state that only a newer library version knows is reported, and left unchanged.
func TestUnknown(t *testing.T) {
	for want, edit := range map[string]func(*decide.View){
		`status "resting"`:         func(v *decide.View) { v.Run.Status = "resting" },
		`wish "hurry"`:             func(v *decide.View) { v.Run.Wish = "hurry" },
		`state of m2 "rehearsing"`: func(v *decide.View) { turnOfM2(v, "rehearsing") },
	} {
		v := three()
		edit(&v)

		wait := Unknown(&v)
		if wait == nil || !strings.Contains(wait.Message, want) || !strings.Contains(wait.Message, "m1 runs 1") {
			t.Errorf("wait %+v, want one that names the %s and the version of m1", wait, want)
		}
		if step := v.Coordinate(); step.Do != decide.ActNothing {
			t.Errorf("with the %s: step %+v, want none", want, step)
		}
	}
}

func TestKnownStateIsNotReported(t *testing.T) {
	v := three()
	turnOfM2(&v, tracking.Claimed)

	if wait := Unknown(&v); wait != nil {
		t.Errorf("wait %+v, want none", wait)
	}
}
