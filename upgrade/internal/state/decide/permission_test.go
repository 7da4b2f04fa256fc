package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// The transcript explains why a permission to restart was not used.
func TestUnusedPermissionIsExplained(t *testing.T) {
	for why, edit := range map[string]func(*View){
		"this member became the leader": func(v *View) {
			v.lead("m2")
			v.Run.Leader = "m2"
			v.Run.Boot = "b2"
		},
		"it was requested too long ago": func(v *View) { v.Local.LeaseExpired = true },
		"it was granted for an earlier request": func(v *View) {
			v.Local.Drained = false
			v.Local.Nonce = ""
		},
	} {
		v := three()
		v.seenByM2()
		v.turnOf2(tracking.Restarting, withAnswer)
		v.hasRequested()
		edit(&v)

		step := Next(v)

		log := step.Run.Log
		if step.Do != ActSwap || len(log) == 0 {
			t.Errorf("%s: step %q with the transcript %v, want a write of a line", why, step.Do, log)
			continue
		}
		want := "did not use its permission to restart: " + why + "; requesting it again"
		if got := log[len(log)-1].Text; got != want {
			t.Errorf("last line %q, want %q", got, want)
		}
	}
}
