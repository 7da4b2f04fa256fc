package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
)

// What the next program has to have is what its file will give, as far as the
// process of this one had it at Boot: not what it was raised to have, nor what it
// has given up since.
func TestGuardCapabilities(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kvd")
	p := Program{Path: path}
	for name, caps := range map[string]string{path: "cap_net_bind_service,cap_net_raw=ep", p.PreviousPath(): "cap_net_raw=ep", p.NextPath(): ""} {
		if err := os.WriteFile(name, nil, 0o755); err != nil {
			t.Fatal(err)
		}
		if caps != "" {
			hosttest.Setcap(t, caps, name)
		}
	}
	for name, c := range map[string]struct {
		rights *guard.Rights
		back   bool
		want   capabilities.Set
	}{
		"of root":                  {&guard.Rights{Permitted: every}, false, lowPorts | rawSockets},
		"of root, back":            {&guard.Rights{Permitted: every}, true, rawSockets},
		"of a user":                {&guard.Rights{Permitted: lowPorts | rawSockets}, false, lowPorts | rawSockets},
		"not all took effect here": {&guard.Rights{Permitted: lowPorts}, false, lowPorts},
		"not those, back":          {&guard.Rights{Permitted: lowPorts}, true, 0},
		"not known":                {nil, false, 0},
	} {
		o := &Orchestrator{health: new(health.Monitor), peers: new(peer.Others), started: &guard.Started{Program: p.inner(), Rights: c.rights}}
		if g := o.guard(c.back); g.Capabilities != c.want {
			t.Errorf("%s: it has to have %q, want %q", name, g.Capabilities, c.want)
		}
	}
	p.Path = p.NextPath() // without any
	if g := (&Orchestrator{health: new(health.Monitor), peers: new(peer.Others), started: &guard.Started{Program: p.inner(), Rights: &guard.Rights{Permitted: every}}}).guard(false); g.Capabilities != 0 {
		t.Errorf("of a file without any: %q", g.Capabilities)
	}
	if g := (&Orchestrator{c: Config{StartLimit: -1}, health: new(health.Monitor), started: &guard.Started{Program: p.inner()}}).guard(false); g != nil {
		t.Errorf("nothing is to be guarded: %+v", g)
	}
}

// A process on a file system that gives no capabilities is not to blame.
func TestRightsOf(t *testing.T) {
	now, err := capabilities.OfProcess()
	if err != nil {
		t.Fatal(err)
	}
	dir, nosuid := t.TempDir(), hosttest.Mount(t, "tmpfs", "tmpfs", unix.MS_NOSUID, "size=4k")
	for path, want := range map[string]capabilities.Set{dir: now.Bounding, nosuid: 0, filepath.Join(dir, "none"): 0} {
		if r := guard.RightsOf(program.Program{Path: path}); r == nil || r.Permitted != now.Permitted || r.Attainable != want {
			t.Errorf("%s: %+v, want %q of %+v", path, r, want, now)
		}
	}
}
