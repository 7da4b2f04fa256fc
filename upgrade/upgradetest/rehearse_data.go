package upgradetest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// checkDataHook returns an error if the running version has a database without a hook, or has set its data too late.
// The other steps report whatever else keeps the check command from answering.
func (h *rehearser) checkDataHook() error {
	out, _ := h.server.Begin(h.server.Upgrade("check", "-o", "json", "--timeout", commandTimeout.String()))()

	// Skip to the first brace, because the application may log before it calls New.
	var report api.CheckReport
	_ = json.NewDecoder(strings.NewReader(out[max(0, strings.Index(out, "{\n")):])).Decode(&report)

	failed := slices.IndexFunc(report.Checks, func(check api.Check) bool {
		return check.ID == precheck.DataHook && check.Result == api.Fail
	})
	if failed < 0 {
		return nil
	}
	check := report.Checks[failed]
	return fmt.Errorf("the check %s fails: %s. %s", check.ID, check.Seen, check.Fix.Text)
}

// allowMissingDataHook lets the rehearsal upgrade from an old version that fails that check, and roll back to it, as an
// operator has to for the release that adds the hook.
func (h *rehearser) allowMissingDataHook() {
	if h.checkDataHook() == nil {
		return
	}
	h.server.Logf("the old version fails the check %s: install this release with --skip-check %[1]s", precheck.DataHook)
	h.upgradeFlags = []string{"--skip-check", precheck.DataHook}
	h.rollbackFlags = []string{"--skip-check", api.CheckDataReadable}
}
