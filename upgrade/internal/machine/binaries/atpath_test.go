package binaries_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// After a run, the status shows which members would start a different binary, and which already run one.
func TestStatusAfterManualInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3", "m4")
		f.Machines["m1"].Put("1.1.0") // the same binary, installed again
		f.Machines["m2"].Put("1.0.0")
		f.Machines["m4"].Put("1.0.0")
		f.At("m4").Kill(ErrKilled) // it is started again
		f.Rest()
		if err := os.Remove(f.Machines["m3"].Path); err != nil {
			t.Fatal(err)
		}
		for _, asked := range []string{"m1", "m2", "m3"} {
			for range 2 { // the second call uses cached digests
				s, err := f.At(asked).Status(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				var got []string
				for _, m := range s.Members {
					got = append(got, m.ID+" "+m.Version+" "+m.AtPath)
				}
				want := "m1 1.1.0 , m2 1.1.0 " + api.AtPathOther + ", m3 1.1.0 " + api.AtPathNone + ", m4 1.0.0 "
				if got := strings.Join(got, ", "); got != want {
					t.Errorf("by the word of %s: %s, want %s", asked, got, want)
				}
			}
		}
		f.Machines["m3"].Put("1.1.0")
	})
}

// A run that ends while a member is down reports that member.
func TestFinishedWithoutAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m1", tracking.Accepted), func() {
			f.SetDowntime(1 << 40)
			f.At("m2").Kill(ErrKilled)
		})
		f.Start("m3", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished || !strings.HasSuffix(r.FinalState, "; no answer from m2 now") {
			t.Errorf("%s: %s", r.Status, r.FinalState)
		}
	})
}
