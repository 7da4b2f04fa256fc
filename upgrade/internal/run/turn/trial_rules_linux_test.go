package turn

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// The next binary must have the capabilities that its file grants, as far as this process had them at Boot.
// Capabilities that the process gained otherwise, or has dropped since, make no difference.
func TestGuardCapabilities(t *testing.T) {
	const (
		lowPorts   = capabilities.Set(1 << 10)
		rawSockets = capabilities.Set(1 << 13)
		every      = ^capabilities.Set(0)
	)
	rules := func(p binfile.Program, privileges *guard.Privileges, startLimit int, rollback bool) *journal.Guard {
		parts := Parts{Started: &guard.Started{Program: p, Privileges: privileges}, Health: new(health.Monitor), Peers: new(peer.Others)}
		parts.Binaries = binaries.New(binaries.Config{Started: guard.Complete(parts.Started)})
		return NewTrial(parts, TrialConfig{Limits: Limits{StartLimit: startLimit}}).nextRules(rollback)
	}
	path := filepath.Join(t.TempDir(), "kvd")
	p := binfile.Program{Path: path}
	for name, caps := range map[string]string{path: "cap_net_bind_service,cap_net_raw=ep",
		p.PreviousPath(): "cap_net_raw=ep", p.NextPath(): ""} {
		if err := os.WriteFile(name, nil, 0o755); err != nil {
			t.Fatal(err)
		}
		if caps != "" {
			hosttest.Setcap(t, caps, name)
		}
	}
	for name, c := range map[string]struct {
		privileges *guard.Privileges
		back       bool
		want       capabilities.Set
	}{
		"of root":                  {&guard.Privileges{Permitted: every}, false, lowPorts | rawSockets},
		"of root, back":            {&guard.Privileges{Permitted: every}, true, rawSockets},
		"of a user":                {&guard.Privileges{Permitted: lowPorts | rawSockets}, false, lowPorts | rawSockets},
		"not all took effect here": {&guard.Privileges{Permitted: lowPorts}, false, lowPorts},
		"not those, back":          {&guard.Privileges{Permitted: lowPorts}, true, 0},
		"not known":                {nil, false, 0},
	} {
		if g := rules(p, c.privileges, 3, c.back); g.Capabilities != c.want {
			t.Errorf("%s: it has to have %q, want %q", name, g.Capabilities, c.want)
		}
	}
	p.Path = p.NextPath() // without any
	if g := rules(p, &guard.Privileges{Permitted: every}, 3, false); g.Capabilities != 0 {
		t.Errorf("of a file without any: %q", g.Capabilities)
	}
	if g := rules(p, nil, -1, false); g != nil {
		t.Errorf("nothing is to be guarded: %+v", g)
	}
}
