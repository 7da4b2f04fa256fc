package decide

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// A state that only a newer library version knows is reported, and left unchanged.
func TestUnknown(t *testing.T) {
	for word, edit := range map[string]func(*View){
		`status "resting"`:         func(v *View) { v.Run.Status = "resting" },
		`wish "hurry"`:             func(v *View) { v.Run.Wish = "hurry" },
		`state of m2 "rehearsing"`: func(v *View) { v.turnOf2("rehearsing", nil) },
		"":                         func(v *View) { v.turnOf2(tracking.Claimed, nil) },
	} {
		v := three()
		edit(&v)
		w := v.Unknown()
		if word == "" {
			if w != nil {
				t.Errorf("it knows all of this: %+v", w)
			}
			continue
		}
		if w == nil || !strings.Contains(w.Message, word) || !strings.Contains(w.Message, "m1 runs 1") {
			t.Errorf("%s: %+v", word, w)
		}
		if s := v.Coordinate(); s.Do != ActNothing {
			t.Errorf("%s is not left alone: %+v", word, s)
		}
	}
}
