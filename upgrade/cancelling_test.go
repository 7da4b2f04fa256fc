package upgrade_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// While a run is being cancelled, other requests are refused with that reason, and without the advice to cancel.
func TestBeginWhileCancelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Restarting), func() {
			go func() { _ = f.At("m3").Unstage(t.Context(), api.UnstageOptions{By: "jane"}) }()
			synctest.Wait() // it is on record
			for what, begin := range map[string]func(*Proc) error{
				"start":    func(p *Proc) error { _, err := p.Start(t.Context(), StartOptions{}); return err },
				"retry":    func(p *Proc) error { _, err := p.Retry(t.Context(), api.RetryOptions{}); return err },
				"rollback": func(p *Proc) error { _, err := p.Rollback(t.Context(), api.RollbackOptions{}); return err },
				"stage": func(p *Proc) error {
					_, err := p.Stage(t.Context(), strings.NewReader("something else"), api.StageOptions{Size: -1})
					return err
				},
				"stage it again": func(p *Proc) error {
					_, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))), api.StageOptions{Size: -1})
					return err
				},
			} {
				no := WantRefusal(t, begin(f.At("m1")), Conflict, "Cancelling")
				if !strings.Contains(no.Message, "being cancelled by jane") || strings.Contains(no.Remedy, "cancel it") {
					t.Errorf("%s: %+v", what, no)
				}
			}
			c, err := f.At("m1").Check(t.Context(), api.CheckOptions{})
			if k := CheckOf(c.Checks, "m1", "run-in-progress"); err != nil || k.Result != api.Fail ||
				!strings.Contains(k.Title, "being cancelled") || strings.Contains(k.Fix.Text, "cancel it") {
				t.Errorf("check: %v, %+v", err, k)
			}
		})
		f.Start("m3", StartOptions{})
		f.AwaitRemoved()
		time.Sleep(time.Minute)
	})
}

// Every member reports a cancelled run as cancelled, even if one had already rolled back. None suggests continuing with
// the deleted archive.
func TestCancelledForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Machines["m2"].Edit = func(c *Config) {
			c.ConfirmTimeout = time.Minute
			if c.Started.Identity.Version == "1.1.0" { // it cannot even report its restart
				c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
					if op == trackingtest.OpSwap {
						return false, errors.New("read-only")
					}
					return true, nil
				})
			}
		}
		f.At("m2").Kill(ErrKilled)
		f.Rest()
		var statuses []Status
		f.Once(func(r runstate.Run) bool { return r.Status == tracking.Failed }, func() {
			s, err := f.At("m3").Status(t.Context())
			if err != nil {
				t.Error(err)
			}
			statuses = append(statuses, s)
		})
		f.Start("m3", StartOptions{})
		time.Sleep(30 * time.Second)
		if err := f.At("m3").Unstage(t.Context(), api.UnstageOptions{By: "jane"}); err != nil {
			t.Fatal(err)
		}
		f.AwaitRemoved()
		s, err := f.At("m1").Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range append(statuses, s) {
			if got := deref(s.Run.Result); got != "cancelled" || !strings.Contains(deref(s.FinalState), "cancelled by jane") || strings.Contains(deref(s.FinalState), "Next:") {
				t.Errorf("%s: %s, %s", s.Status, got, deref(s.FinalState))
			}
		}
	})
}
