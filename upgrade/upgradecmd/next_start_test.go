package upgradecmd

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Each command that restarts a server prompts on a terminal if that server has dropped privileges. Without a terminal,
// or with --yes, it continues.
func TestAsksAboutNextStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	testAsksAbout(t, api.CheckNextStart)
}

func TestAsksAboutUncopiedData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	testAsksAbout(t, "data-copy")
}

func testAsksAbout(t *testing.T, check string) {
	dropped := func(s *script) {
		if s.Check == nil {
			s.Check = &api.CheckReport{Ready: true}
		}
		s.Check.Checks = append(s.Check.Checks, api.Check{ID: check, Member: "m1", Severity: api.Warning,
			Result: api.Fail, Title: "The server has dropped rights.", Fix: api.Fix{Text: "Nobody starts it."}})
	}
	for _, c := range []struct {
		script, args, typed string
		asked               bool
		code                int
	}{
		{"cluster", "./provd-4.12.0.zip", "n\n", true, CodeRefused},
		{"cluster", "./provd-4.12.0.zip", "y\n", true, CodeOK},
		{"cluster", "./provd-4.12.0.zip --yes", "n\n", false, CodeOK},
		{"cluster", "./provd-4.12.0.zip", "", false, CodeOK},
		{"cluster-staged", "start", "n\n", true, CodeRefused},
		{"cluster-staged", "start", "y\n", true, CodeOK},
		{"cluster-staged", "start", "", false, CodeOK},
		{"cluster-failed", "retry", "n\n", true, CodeRefused},
		{"cluster-finished", "rollback", "y\nn\n", true, CodeRefused},
		{"cluster-finished", "start", "n\n", false, CodeOK}, // there is nothing to start
	} {
		t.Run(c.args, func(t *testing.T) {
			makeArchive(t)
			change := func(s *script) {
				if dropped(s); c.args == "retry" {
					s.Begin.Status["status"] = "failed"
				}
			}
			args := strings.Fields("upgrade " + c.args)
			r := run(t, setup{script: c.script, width: 100, height: 100, change: change, stdin: c.typed, args: args})
			text := r.text()
			warns := c.asked || strings.HasSuffix(strings.Fields(c.args)[0], ".zip")
			asked := strings.Contains(text, "anyway? [y/N]")
			if r.code != c.code || asked != c.asked || strings.Contains(text, "Nobody starts it.") != warns {
				t.Errorf("typed %q: exit code %d:\n%s", c.typed, r.code, text)
			}
		})
	}
}

// A check or a plan suggests the command that the server accepts: after a failed run, that is retry.
func TestCheckSuggestsWhatIsAccepted(t *testing.T) {
	for _, verb := range []string{"check", "plan"} {
		failed := func(s *script) {
			s.Begin.Status["status"] = "failed"
			s.Check.Ready = true
			s.Plan.Ready = true
		}
		r := run(t, setup{script: "alone", change: failed, width: 80, args: upgradeWords(verb)})
		if !strings.Contains(r.text(), "Run it:  provd upgrade retry\n") {
			t.Error(r.text())
		}
	}
}

// Check and plan leave out a member that the upload has excluded, and suggest a start that is accepted.
func TestPlanWithoutAnExcludedMember(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begun))
		o := &operator{Cluster: enginetest.NewCluster(t, "m1", "m2", "m3")}
		if err := os.WriteFile("kvd.zip", enginetest.Packed(t, "1.1.0"), 0o600); err != nil {
			t.Fatal(err)
		}
		o.SetDowntime(24 * time.Hour)
		o.At("m3").Kill(enginetest.ErrKilled)
		o.Rest()
		o.SetDowntime(time.Second)
		o.expect(0, "stage kvd.zip --forget m3", "staged")

		o.expect(CodeRefused, "check", "Without m3 writes would be unavailable")
		o.expect(CodeRefused, "plan", "without m3, each restart of a voter stops writes", "not upgraded: m3")
		o.expect(0, "plan --allow-outage", "start --plan", "--allow-outage")
		o.expect(0, "start --allow-outage --watch", "finished")
	})
}
