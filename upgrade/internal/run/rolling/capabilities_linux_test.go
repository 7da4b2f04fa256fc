package rolling_test

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

const lowPorts = "cap_net_bind_service=ep"

// withCapability runs a subtest in which the members have gained lowPorts from their files, and were started as start
// says.
func withCapability(t *testing.T, name string, start startup.Privileges, test func(*testing.T, packages)) {
	edit := func(c *Config) {
		s := GuardOf(c.Started)
		s.Start.Privileges = &start
		s.Privileges = &guard.Privileges{Permitted: 1 << 10, Attainable: ^capabilities.Set(0)}
	}
	withPackages(t, name, edit, func(t *testing.T, f packages) {
		f.setcap(lowPorts, "m1", "m2", "m3")
		f.reboot("1", "m1", "m2", "m3")
		test(t, f)
	})
}

func (f packages) setcap(caps string, members ...string) {
	for _, id := range members {
		hosttest.Setcap(f.T, caps, f.Machines[id].Path)
	}
}

// wantSetcap checks that advice has the command that gives the file of member those capabilities.
func (f packages) wantSetcap(advice, caps, member string) {
	f.T.Helper()
	if want := "sudo setcap " + caps + " " + f.Machines[member].Path; !strings.Contains(advice, want) {
		f.T.Errorf("want %q in %q", want, advice)
	}
}

func TestLostCapabilities(t *testing.T) {
	tiertest.Slow(t)
	user := startup.Privileges{UID: 1000}
	const lost = "no longer grants cap_net_bind_service"

	withCapability(t, "a new package", user, func(t *testing.T, f packages) {
		f.install("1.1.0")
		f.wantSetcap(RefusedFor(t, f.request(api.RestartOptions{}), reasons.PrerequisiteFailed).Remedy, lowPorts, "m1")

		f.setcap(lowPorts, "m1", "m3")
		f.wantSetcap(f.refused(api.RestartOptions{}, reasons.PrerequisiteFailed, lost).Remedy, lowPorts, "m2")
		wantOrder(f.Cluster, "")

		f.setcap(lowPorts, "m2")
		f.restart(api.RestartOptions{}, "", "restarted 3 of 3")
	})
	withCapability(t, "the same package again", user, func(t *testing.T, f packages) {
		f.install("1.0.0", "m2")
		f.refused(api.RestartOptions{}, reasons.PrerequisiteFailed, lost)
	})
	withCapability(t, "a plain restart", user, func(t *testing.T, f packages) {
		f.setcap("cap_net_bind_service=p", "m2")
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Members: []string{"m2"}})
		f.wantSetcap(RefusedFor(t, err, reasons.PrerequisiteFailed).Remedy, lowPorts, "m2")
	})
	withCapability(t, "an upgrade", user, func(t *testing.T, f packages) {
		f.reboot("", "m1", "m2", "m3")
		f.setcap("cap_net_raw=ep", "m1")
		report, err := f.At("m1").Check(f.Ctx, api.CheckOptions{})
		f.Must(err)

		var fixes string
		for _, c := range report.Checks {
			if c.ID == api.CheckNextStart && c.Result == api.Fail {
				fixes += c.Fix.Command
			}
		}
		f.wantSetcap(fixes, "'cap_net_raw=ep "+lowPorts+"'", "m1")
	})
	withCapability(t, "dropped on purpose", user, func(t *testing.T, f packages) {
		f.install("1.1.0")
		f.restart(api.RestartOptions{Skip: []string{api.CheckNextStart}}, "", "restarted 3 of 3")
	})

	for name, start := range map[string]startup.Privileges{
		"root loses nothing":           {UID: 0},
		"the supervisor grants it too": {UID: 1000, Inheritable: "0000000000000400"},
	} {
		withCapability(t, name, start, func(t *testing.T, f packages) {
			f.install("1.1.0")
			f.restart(api.RestartOptions{}, "", "restarted 3 of 3")
		})
	}
}
