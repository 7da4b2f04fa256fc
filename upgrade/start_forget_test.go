package upgrade_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// headIn returns the part of an archive that the check command sends before an upload.
func headIn(t *testing.T, text []byte) *archive.Head {
	t.Helper()
	head, err := archive.ReadHead(bytes.NewReader(text), int64(len(text)))
	if err != nil {
		t.Fatal(err)
	}
	return &head
}

// Check, Stage and Start can proceed without a permanently removed member. Otherwise they explain how to exclude it.
func TestClusterStartsWithoutTheDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3", "m4", "m5")
		f.SetDowntime(24 * time.Hour)
		f.At("m5").Kill(ErrKilled)
		synctest.Wait()
		text := Packed(t, "1.1.0")
		upload := func(forget ...string) error {
			_, err := f.At("m1").Stage(t.Context(), strings.NewReader(string(text)), api.StageOptions{By: "jane", Size: -1, Forget: forget})
			return err
		}
		err := upload()
		WantRefusal(t, err, NotReady, "MemberUnhealthy")
		if !strings.HasSuffix(err.(*Refusal).Remedy, "if m5 is permanently removed, try again with --forget m5") {
			t.Errorf("no way out: %s", err.(*Refusal).Remedy)
		}
		WantRefusal(t, upload("m4"), Conflict, "NotGone")
		WantRefusal(t, upload("m9"), Invalid, "NoSuchMember")
		for _, forget := range [][]string{nil, {"m5"}} {
			r, err := f.At("m2").Check(t.Context(), api.CheckOptions{Head: headIn(t, text), Forget: forget})
			if err != nil || r.Ready != (forget != nil) {
				t.Errorf("without %s: ready %v, %v\n%+v", forget, r.Ready, err, r.Checks)
			}
		}
		f.SetDowntime(time.Second)
		if err := upload("m5"); err != nil {
			t.Fatal(err)
		}
		if _, err := f.At("m1").Start(t.Context(), StartOptions{By: "jane"}); err != nil { // the upload has excluded it
			t.Fatal(err)
		}
		r := f.Ends()
		if r.Status != tracking.Finished || !slices.Equal(r.Forgotten, []string{"m5"}) || !strings.Contains(r.FinalState, "without m5") {
			t.Errorf("ended %s: %s, without %s", r.Status, r.FinalState, r.Forgotten)
		}
	})
}

// A member that dies after staging can be excluded at the start, or during the run.
func TestClusterStartForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3", "m4", "m5")
		Stage(t, f.At("m1"), "1.1.0")
		f.Sim.SetHealthy("m5", false)
		f.SetDowntime(24 * time.Hour)
		f.At("m5").Kill(ErrKilled)
		synctest.Wait()
		_, err := f.At("m1").Start(t.Context(), StartOptions{})
		WantRefusal(t, err, NotReady, "MemberUnhealthy")
		if err == nil || !strings.Contains(err.Error()+err.(*Refusal).Remedy, "start --forget m5") {
			t.Errorf("no way out: %v", err)
		}
		f.SetDowntime(time.Second)
		if _, err := f.At("m1").Start(t.Context(), StartOptions{Forget: []string{"m5"}}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || !slices.Equal(r.Forgotten, []string{"m5"}) {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}

// A run pauses automatically after PauseAfter members, and only once.
func TestClusterPausesAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
		f.Start("m1", StartOptions{By: "jane", PauseAfter: 1})
		time.Sleep(4 * time.Minute)
		if got := f.Versions(); got != "m1 1.0.0, m2 1.1.0, m3 1.0.0" {
			t.Fatalf("paused with %s\n%s", got, f.Machines["m1"].Transcript())
		}
		s, err := f.At("m3").Status(t.Context())
		if err != nil || s.Paused == nil || s.Paused.By != "jane" {
			t.Errorf("%+v, %v", s.Paused, err)
		}
		f.TranscriptHas("run.paused", "paused after 1 member")
		if err := f.At("m3").Resume(t.Context(), api.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}
