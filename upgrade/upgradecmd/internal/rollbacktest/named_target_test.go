package rollbacktest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// defaultTargetUsers lists the work that makes 1.1.0 the previous binary again. last is the run that has replaced it.
var defaultTargetUsers = map[string]func(p *enginetest.Proc, last runstate.Run) error{
	"cleanup": func(p *enginetest.Proc, last runstate.Run) error { return p.Binaries.Prune(p.Ctx, last) },
	"check of another rollback": func(p *enginetest.Proc, _ runstate.Run) error {
		_, err := p.Orchestrator.Check(p.Ctx, api.CheckOptions{Here: true, Rollback: "1.1.0"})
		return err
	},
}

func TestNamedTargetIsInstalledAfterOtherWork(t *testing.T) {
	for name, work := range defaultTargetUsers {
		t.Run(name, func(t *testing.T) {
			play(t, []layout{raft, fleet}, enginetest.App{}, func(s *scene) {
				s.installBrokenFixes("1.2.0")
				last := s.at("m1").StoredRun(s.t)
				s.want(0, "rollback --to 1.0.0 --watch=false")
				s.want(0, "pause")
				s.after(time.Minute)

				if err := work(s.at("m1"), last); err != nil {
					s.t.Fatal(err)
				}

				s.want(0, "resume")
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestNamedTargetIsCheckedDuringACleanup(t *testing.T) {
	var duringCheck atomic.Pointer[func()]
	app := enginetest.App{Edit: func(c *upgrade.Config) {
		c.Readable = func(_ context.Context, version string) error {
			if version != "1.0.0" {
				return nil
			}
			if work := duringCheck.Swap(nil); work != nil {
				go (*work)()
				time.Sleep(time.Second)
			}
			return nil
		}
	}}

	play(t, []layout{standalone}, app, func(s *scene) {
		s.installBrokenFixes("1.2.0")
		p := s.at("m1")
		done := make(chan error, 1)
		last := p.StoredRun(s.t)
		cleanUp := func() { done <- p.Binaries.Prune(p.Ctx, last) }
		duringCheck.Store(&cleanUp)

		report, err := p.Orchestrator.Check(p.Ctx, api.CheckOptions{Here: true, Rollback: "1.0.0"})
		if err != nil || !report.Ready {
			s.t.Fatalf("the check has failed: %+v, %v", report.Rollback, err)
		}
		if err := <-done; err != nil {
			s.t.Fatal(err)
		}
		if previous := p.Binaries.PreviousVersion(); previous != "1.1.0" || !s.keeps("1.0.0") {
			s.t.Errorf("the previous binary is %s, and the disk has %v", previous, p.Binaries.OnDisk())
		}
	})
}
