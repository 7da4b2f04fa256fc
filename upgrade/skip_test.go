package upgrade_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Checks that Start can skip do not block staging, and a skip applies on every member until the run ends.
func TestSkippedToTheEnd(t *testing.T) {
	tiertest.Slow(t)
	for name, c := range map[string]struct{ stage, start, server []string }{
		"at the start":   {nil, []string{"restart-method"}, nil},
		"at the staging": {[]string{"restart-method"}, nil, nil},
		"by the servers": {nil, nil, []string{"restart-method"}},
	} {
		InBubble(t, name, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			for _, id := range []string{"m3", "m2", "m1"} {
				f.Machines[id].Edit = func(cfg *Config) {
					cfg.SkipChecks = c.server
					cfg.Restart.Check = func(context.Context, string) error { return errors.New("2 children live") }
				}
				f.At(id).Kill(ErrKilled)
				f.Rest()
			}
			p := f.At("m2")
			if _, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))),
				api.StageOptions{Size: -1, Skip: c.stage}); err != nil {
				t.Fatal(err)
			}
			_, err := p.Start(t.Context(), StartOptions{})
			if c.stage == nil && c.server == nil {
				if no := WantRefusal(t, err, NotReady, "PrerequisiteFailed"); len(no.Checks) != 1 || no.Checks[0].ID != "restart-method" {
					t.Errorf("%+v", no)
				}
				_, err = p.Start(t.Context(), StartOptions{Skip: c.start})
			}
			if err != nil {
				t.Fatal(err)
			}
			if r := f.Ends(); r.Status != tracking.Finished || !slices.Equal(r.Overrides, []string{"restart-method"}) {
				t.Errorf("ended %s without %v: %s", r.Status, r.Overrides, r.FinalState)
			}
		})
	}
}

// Checking a staged archive skips the checks that were skipped for its upload.
func TestCheckOfWhatIsStaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Restart.Check = func(context.Context, string) error { return errors.New("2 children live") }
		}
		p := m.Boot()
		defer p.End()
		opt := api.StageOptions{Size: -1, Skip: []string{"restart-method"}}
		if _, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))), opt); err != nil {
			t.Fatal(err)
		}
		c, err := p.Check(t.Context(), api.CheckOptions{})
		if k := CheckOf(c.Checks, "m1", "restart-method"); err != nil || !c.Ready || k.Result != api.Skipped {
			t.Errorf("%v, ready %v, %+v", err, c.Ready, k)
		}
		opt.Skip = []string{"dir-writable"}
		_, err = p.Stage(t.Context(), strings.NewReader(""), opt)
		WantRefusal(t, err, Invalid, "CheckNotSkippable")
	})
}

// New rejects an invalid SkipChecks.
func TestSkipChecksIsChecked(t *testing.T) {
	var no *Refusal
	if _, err := New(Config{SkipChecks: []string{"dir-writable"}}); !errors.As(err, &no) || no.Reason != "CheckNotSkippable" {
		t.Error(err)
	}
}
