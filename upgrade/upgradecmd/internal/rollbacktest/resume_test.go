package rollbacktest

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func TestResumeAcceptsOnlyWhatWasShown(t *testing.T) {
	for name, c := range map[string]struct {
		shown, later behaviour
		text         string
	}{
		"removed route, then an outage":  {removes("/report"), breaks("/items"), "GET /items"},
		"removed route, then another":    {removes("/report"), removes("/users"), "GET /users"},
		"removed route, then errors":     {removes("/report"), flaky("1.1.0"), "% of its requests"},
		"dead route, then another":       {breaks("/report"), breaks("/items"), "GET /items"},
		"errors, then a total outage":    {failsOneIn(15), dead("1.1.0"), "has not served any request"},
		"errors, then many more of them": {failsOneIn(15), failsOneIn(2), "% of its requests"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, everywhere, enginetest.App{}, func(s *scene) {
				s.install("1.1.0")
				s.behave(c.shown)
				s.after(90 * time.Second)
				s.want(alarm, "status --exit-code")

				s.want(0, "resume", "Accepted: 1.1.0 ")
				s.reboot("m1")
				s.after(2 * time.Minute)
				s.want(0, "status --exit-code")

				s.behave(both(c.shown, c.later))
				s.after(90 * time.Second)
				s.want(alarm, "status --exit-code", c.text)
				s.follow("rollback", "")
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestResumedRunIsHeldByAnotherFinding(t *testing.T) {
	play(t, []layout{raft, fleet}, enginetest.App{}, func(s *scene) {
		s.behave(removes("/report"))
		s.want(0, "stage "+s.release("1.1.0"))
		s.want(0, "start")
		s.after(2 * time.Minute)
		s.want(upgradecmd.CodePaused, "status --exit-code", "GET /report")

		s.want(0, "resume")
		s.behave(both(removes("/report"), failsIf(func(r request) bool {
			return r.version == "1.1.0" && r.route == "/items" && r.number%2 == 0
		})))
		s.after(5 * time.Minute)
		if got := s.run("status --exit-code"); got.code != upgradecmd.CodePaused && got.code != alarm {
			s.t.Fatalf("the errors have raised no alarm: exit code %d", got.code)
		}
	})
}

func TestAcceptedCrashesHideNoOutage(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.crash("m1")
		s.crash("m1")
		s.want(0, "resume")
		s.after(time.Minute)
		s.want(0, "status --exit-code")

		s.behave(breaks("/items"))
		s.after(time.Minute)
		s.want(alarm, "status --exit-code", "GET /items")
	})
}

func TestAcceptedCrashesOutlastAFailedTrial(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.install("1.1.0")
		s.crashTwice(s.ids[len(s.ids)/2]) // the member with the first turn
		s.want(0, "resume")
		s.after(time.Minute)

		s.behave(dead("1.2.0"))
		s.want(upgradecmd.CodeFailed, s.release("1.2.0"))
		s.want(0, "unstage")
		s.after(time.Minute)
		s.want(0, "status --exit-code")
	})
}

func TestResumeAcceptsAFixAsItIs(t *testing.T) {
	play(t, everywhere, enginetest.App{}, func(s *scene) {
		s.installBrokenFixes("1.2.0")
		s.want(0, "resume")
		s.after(3 * time.Minute)
		s.want(0, "status --exit-code")
	})
}
