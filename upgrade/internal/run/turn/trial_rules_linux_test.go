package turn_test

import (
	"testing"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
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
	root := &guard.Privileges{Permitted: every}
	restricted := &guard.Privileges{Permitted: lowPorts}

	// The running file grants lowPorts and rawSockets, and the previous one only rawSockets.
	tests := []struct {
		name       string
		privileges *guard.Privileges // of this process
		rollback   bool
		want       capabilities.Set
	}{
		{name: "root", privileges: root, want: lowPorts | rawSockets},
		{name: "root, rollback", privileges: root, rollback: true, want: rawSockets},
		{name: "not all took effect here", privileges: restricted, want: lowPorts},
		{name: "not those, rollback", privileges: restricted, rollback: true, want: 0},
		{name: "not known", privileges: nil, want: 0},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			machine := Swapped(t)
			machine.RunToEnd()
			hosttest.Setcap(t, "cap_net_bind_service,cap_net_raw=ep", machine.Path)
			hosttest.Setcap(t, "cap_net_raw=ep", previousOf(machine))
			machine.Edit = func(c *upgrade.Config) { GuardOf(c.Started).Privileges = tt.privileges }
			proc := machine.Boot()
			defer proc.End()

			if tt.rollback {
				_, err := proc.Rollback(t.Context(), api.RollbackOptions{})
				must(t, err)
			} else {
				startUpgrade(t, proc, "1.2.0")
			}
			<-proc.Ended

			if got := proc.Journal().Guard.Capabilities; got != tt.want {
				t.Errorf("the next binary must have %q, want %q", got, tt.want)
			}
		})
	}
}
