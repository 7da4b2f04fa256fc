package turn_test

import (
	"testing"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// The next binary must have the capabilities that its file grants, as far as this process had them at Boot.
// Capabilities that the process gained otherwise, or has dropped since, make no difference.
func TestGuardCapabilities(t *testing.T) {
	const (
		lowPorts   = capabilities.Set(1 << 10)
		rawSockets = capabilities.Set(1 << 13)
		every      = ^capabilities.Set(0)
	)
	for name, c := range map[string]struct {
		privileges *guard.Privileges
		rollback   bool
		want       capabilities.Set
	}{
		"root":                     {&guard.Privileges{Permitted: every}, false, lowPorts | rawSockets},
		"root, rollback":           {&guard.Privileges{Permitted: every}, true, rawSockets},
		"not all took effect here": {&guard.Privileges{Permitted: lowPorts}, false, lowPorts},
		"not those, rollback":      {&guard.Privileges{Permitted: lowPorts}, true, 0},
		"not known":                {nil, false, 0},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := Swapped(t)
			m.RunToEnd()
			hosttest.Setcap(t, "cap_net_bind_service,cap_net_raw=ep", m.Path)
			hosttest.Setcap(t, "cap_net_raw=ep", binfile.Program{Path: m.Path}.PreviousPath())
			m.Edit = func(config *upgrade.Config) { GuardOf(config.Started).Privileges = c.privileges }
			p := m.Boot()
			defer p.End()
			var err error
			if c.rollback {
				_, err = p.Rollback(t.Context(), upgrade.RollbackOptions{})
			} else {
				Stage(t, p, "1.2.0")
				_, err = p.Start(t.Context(), upgrade.StartOptions{})
			}
			if err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			if got := p.Journal().Guard.Capabilities; got != c.want {
				t.Errorf("the next binary must have %q, want %q", got, c.want)
			}
		})
	}
}
