package upgradecmd

import (
	"strings"
	"testing"
)

func TestWatchOfStalledRollbackEnds(t *testing.T) {
	stalls := func(s *script) {
		s.AtOnce = []change{{After: "2s", Run: map[string]any{"kind": "rollback"}, Status: map[string]any{
			"waiting": map[string]any{"reason": "NotRunning", "message": "the upgrade engine of m1 hangs"},
		}}}
	}
	args := []string{"upgrade", "status", "--watch", "--timeout=1m"}
	r := run(t, setup{script: "cluster-working", width: 80, change: stalls, args: args})
	if r.code != CodeUnknown || !strings.Contains(r.text(), "upgrade put-back") {
		t.Errorf("exit code %d:\n%s", r.code, r.text())
	}
}
