package systemdtest

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
)

// A Machine is a systemd with its units.
type Machine = machinetest.Machine

// Boot starts a machine in which the directories of binds are there under the given
// paths. Where systemd-nspawn or a right is missing the test is skipped, or fails if
// LEADERLAST_NOSKIP is set.
func Boot(t testing.TB, binds map[string]string) *Machine {
	t.Helper()
	machinetest.Needs(t, "systemctl", "systemd")
	// Nobody is there to answer the questions of a first boot, and no network to wait for.
	// supervisord is a test's to start, when it has a configuration.
	m := machinetest.Start(t, binds, "--boot", "systemd.firstboot=off", "systemd.mask=systemd-networkd-wait-online.service", "systemd.mask=supervisor.service")
	m.Await("a systemd that is up", func() bool {
		out, _ := m.Run("systemctl is-system-running 2>/dev/null")
		return strings.HasPrefix(out, "running") || strings.HasPrefix(out, "degraded")
	})
	return m
}
