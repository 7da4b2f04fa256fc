package precheck

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// An upgrade is refused if the supervisor would not restart the server. It only warns if that applies just to clean
// exits, or in a rollback.
func TestRestartPolicy(t *testing.T) {
	no := &supervisor.PolicyError{Unit: "app.service", Restart: "no"}
	for _, tt := range []struct {
		name      string
		policyErr error
		back      archive.Digest
		skip      []string
		result    api.Result
		severity  api.Severity
		fix       string
	}{
		{"always", nil, "", nil, api.Pass, api.Blocker, ""},
		{"never", no, "", nil, api.Fail, api.Blocker, "/etc/systemd/system/app.service.d"},
		{"never, skipped", no, "", []string{"restart-policy"}, api.Skipped, api.Blocker, "Restart=always"},
		{"never, in a rollback", no, "sha256:1", nil, api.Fail, api.Warning, "Restart=always"},
		{"not after a clean end", &supervisor.PolicyError{Unit: "app.service", Restart: "on-failure", CleanOnly: true}, "", nil, api.Fail, api.Warning, "Restart=always"},
		{"of a user", &supervisor.PolicyError{Unit: "app.service", Restart: "no", User: true}, "", nil, api.Fail, api.Blocker, "systemctl --user edit app.service"},
		{"of another manager", &supervisor.PolicyError{Seen: "it does not", Todo: "Tell it.", Command: "tell"}, "", nil, api.Fail, api.Blocker, "tell"},
		{"of another manager, perhaps", &supervisor.PolicyError{Doubtful: true, Seen: "who knows", Todo: "Tell it.", Command: "tell"}, "", nil, api.Fail, api.Warning, "tell"},
		{"unknown", errors.New("no bus"), "", nil, api.NotRun, api.Blocker, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := Machine{Program: binfile.Program{Path: "/opt/app/app"}, RollbackDigest: tt.back, Skip: tt.skip}
			p.Method.Policy = func(context.Context) error { return tt.policyErr }
			c := p.RunOne(t.Context(), "restart-policy")
			if c.Result != tt.result || c.Severity != tt.severity || !strings.Contains(c.Fix.Command, tt.fix) || tt.fix == "" && c.Fix.Command != "" {
				t.Errorf("%+v", c)
			}
			if refused := Refuse([]api.Check{c}) != nil; refused != (tt.result == api.Fail && tt.severity == api.Blocker) {
				t.Errorf("refused: %v", refused)
			}
		})
	}
}
