package upgrade_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func stageBinary(f *Cluster, binary string) {
	f.T.Helper()
	_, err := f.At("m1").Stage(f.T.Context(), bytes.NewReader(PackedAs(f.T, "1.1.0", binary)), StageOptions{})
	f.Must(err)
	f.Rest()
}

// A plan starts no binary, so it has only the markers.
func TestPlanClaimsNoLackThatItCannotSee(t *testing.T) {
	tests := []struct {
		name       string
		binary     string
		wantAtOnce int
	}{
		{name: "with the marker of waves", binary: Script("1.1.0"), wantAtOnce: 2},
		{name: "without it", binary: strings.Replace(Script("1.1.0"), `json:"by_zone,`, "", 1), wantAtOnce: 1},
		{name: "compressed", binary: "#!/bin/sh\n# no marker is visible\n", wantAtOnce: 2},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3", "m4", "m5")
			stageBinary(f, test.binary)

			plan, err := f.At("m1").Plan(t.Context(), CheckOptions{Rollout: tracking.Rollout{Waves: "1,2"}})
			f.Must(err)

			if plan.Waves.AtOnce != test.wantAtOnce {
				t.Errorf("got %+v, want %d members at once", plan.Waves, test.wantAtOnce)
			}
		})
	}
}

// The server's arguments may hold secrets, so the journal stores them only for a binary that needs them.
func TestTurnBelievesTheProbe(t *testing.T) {
	tests := []struct {
		name     string
		listed   string
		wantArgs bool
	}{
		{name: "it lists args-sum, and has no marker", listed: "args-sum waves", wantArgs: false},
		{name: "it has neither", listed: "waves", wantArgs: true},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			f := NewCluster(t, "m1")
			old := f.At("m1")
			old.Guard.Start.Args = []string{"kvd", "--password=secret"}
			stageBinary(f, strings.Replace(Script("1.1.0"), `"features":"waves`, `"features":"`+test.listed, 1))

			_, err := old.Start(t.Context(), StartOptions{})
			f.Must(err)
			<-old.Ended

			if args := old.Journal().Guard.Args; (args != nil) != test.wantArgs {
				t.Errorf("the journal has the arguments %q, want them: %v", args, test.wantArgs)
			}
			f.Ends()
		})
	}
}
