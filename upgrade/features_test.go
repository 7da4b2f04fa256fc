package upgrade_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// listing returns a binary of 1.1.0 whose probe also lists the given features.
func listing(features string) string {
	return strings.Replace(Script("1.1.0"), `"features":"`, `"features":"`+features+" ", 1)
}

func stageBinary(t *testing.T, p *Proc, binary string) {
	t.Helper()
	if _, err := p.Stage(t.Context(), bytes.NewReader(PackedAs(t, "1.1.0", binary)), StageOptions{}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
}

// A plan starts no binary, so it has only the markers.
func TestPlanClaimsNoLackThatItCannotSee(t *testing.T) {
	tests := []struct {
		name     string
		binary   string
		wantLack bool
	}{
		{name: "with the marker of waves", binary: Script("1.1.0"), wantLack: false},
		{name: "without it", binary: strings.Replace(Script("1.1.0"), `json:"by_zone,`, "", 1), wantLack: true},
		{name: "compressed", binary: "#!/bin/sh\n# no marker is visible\n", wantLack: false},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			stageBinary(t, f.At("m1"), test.binary)

			plan, err := f.At("m1").Plan(t.Context(), CheckOptions{Rollout: tracking.Rollout{Waves: "1,2"}})
			f.Must(err)

			notes := strings.Join(plan.Waves.Notes, "; ")
			if strings.Contains(notes, "does not support waves") != test.wantLack {
				t.Errorf("the notes are %q, want a lack of waves: %v", notes, test.wantLack)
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
		{name: "it lists args-sum, and has no marker", listed: "args-sum", wantArgs: false},
		{name: "it has neither", listed: "", wantArgs: true},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			p := NewMachine(t).Boot()
			defer p.End()
			p.Guard.Start.Args = []string{"kvd", "--password=secret"}
			stageBinary(t, p, listing(test.listed))

			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended

			if args := p.Journal().Guard.Args; (args != nil) != test.wantArgs {
				t.Errorf("the journal has the arguments %q, want them: %v", args, test.wantArgs)
			}
		})
	}
}

// Older library versions cannot copy data whose path is ".". That check comes before the probe.
func TestCheckOfTheDataBelievesTheProbe(t *testing.T) {
	tests := []struct {
		name   string
		listed string
		want   api.Result
	}{
		{name: "it lists data-copies, and has no marker", listed: "data-copies", want: api.Pass},
		{name: "it has neither", listed: "", want: api.Fail},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			workDir := t.TempDir()
			m := NewMachine(t)
			m.Edit = func(c *Config) {
				files := datafiles.New(datafiles.Config{Path: ".", Version: "1.0.0", Logger: c.Logger}, workDir)
				if err := c.Started.PrepareData(files); err != nil {
					t.Error(err)
				}
			}
			p := m.Boot()
			defer p.End()
			stageBinary(t, p, listing(test.listed))

			_, err := p.Start(t.Context(), StartOptions{})

			got := api.Pass
			if no := new(Refusal); errors.As(err, &no) {
				got = CheckOf(no.Checks, no.Member, precheck.DataCopy).Result
			}
			if got != test.want {
				t.Errorf("got %q (%v), want %q", got, err, test.want)
			}
		})
	}
}
