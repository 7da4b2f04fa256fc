package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// The transcript explains why a permission to restart was not used.
func TestUnusedPermissionIsExplained(t *testing.T) {
	for why, edit := range map[string]func(*View){
		"this member became the leader":         func(v *View) { v.lead("m2"); v.Run.Leader, v.Run.Boot = "m2", "b2" },
		"it was requested too long ago":         func(v *View) { v.Local.LeaseExpired = true },
		"it was granted for an earlier request": func(v *View) { v.Local.Drained, v.Local.Nonce = false, "" },
	} {
		v := three()
		v.Self = "m2"
		v.Boot = "b2"
		v.Local.Addr = "http://m2"
		v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.Asked, t.Answer = "n", "n" })
		v.Local.Drained = true
		v.Local.Nonce = "n"
		edit(&v)
		s := Next(v)
		want := "did not use its permission to restart: " + why + "; requesting it again"
		if s.Do != ActSwap || len(s.Run.Log) == 0 || s.Run.Log[len(s.Run.Log)-1].Text != want {
			t.Errorf("%v %v, want %q", s.Do, s.Run.Log, want)
		}
	}
}
