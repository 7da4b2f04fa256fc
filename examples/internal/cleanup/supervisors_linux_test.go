package cleanup

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
)

// By default, supervisord takes exit status 0 for an intended stop.
func TestDeferredExitUnderSupervisord(t *testing.T) {
	machinetest.Needs(t, "supervisord", "supervisor")
	s := install(t, "exits")
	config := fmt.Sprintf("[supervisord]\nnodaemon=true\nchildlogdir=%[1]s\n[program:app]\ncommand=%[1]s/app\n", s.Dir)
	s.WriteFile("supervisord.conf", []byte(config), 0o644)
	s.Start(s.Command("supervisord", "-c", s.Path("supervisord.conf")))
	s.wantVotes(previous, 0)
	s.vote()

	s.keepsVotes()

	log, err := os.ReadFile(s.Path("supervisord.log"))
	s.Must(err)
	if starts := strings.Count(string(log), "spawned: 'app'"); starts != 4 {
		t.Errorf("supervisord has started the server %d times, want 4:\n%s", starts, log)
	}
}

// With Restart=on-failure, systemd takes exit status 0 for an intended stop.
func TestDeferredExitUnderSystemd(t *testing.T) {
	s := install(t, "exits")
	machine := s.StartUnderSystemd("Restart=on-failure")
	s.wantVotes(previous, 0)

	for i, step := range []struct{ command, version string }{
		{command: "--yes release.zip", version: release},
		{command: "restart --yes", version: release},
		{command: "rollback --yes", version: previous},
	} {
		s.vote()
		machine.Must("cd /opt/app && ./app upgrade " + step.command)
		s.wantVotes(step.version, i+1)
	}

	if restarts := machine.Must("systemctl show --value -p NRestarts app"); strings.TrimSpace(restarts) != "3" {
		t.Errorf("systemd has restarted the server %s times, want 3", restarts)
	}
}
