package systemdtest

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
)

// A Machine is a container that runs systemd.
type Machine = machinetest.Machine

// Boot starts a container and waits until its systemd is up. binds maps paths in the container to the directories to
// mount there. Without root or systemd-nspawn the test is skipped, or fails if LEADERLAST_NOSKIP is set.
func Boot(t testing.TB, binds map[string]string) *Machine {
	t.Helper()
	machinetest.Needs(t, "systemctl", "systemd")
	// Skip the first-boot prompts and the wait for a network. Tests start supervisord themselves, after configuring it.
	m := machinetest.Start(t, binds, "--boot", "systemd.firstboot=off", "systemd.mask=systemd-networkd-wait-online.service", "systemd.mask=supervisor.service")
	m.Await("a systemd that is up", func() bool {
		out, _ := m.Run("systemctl is-system-running 2>/dev/null")
		return strings.HasPrefix(out, "running") || strings.HasPrefix(out, "degraded")
	})
	return m
}
