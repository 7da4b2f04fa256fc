package preview

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// These are the IDs of checks that concern any restart.
const (
	CheckDataCopy       = "data-copy"       // warns of data that a rollback would not restore
	CheckRestartEffects = "restart-effects" // warns of what a restart loses, such as piped input
)

// CheckTime limits the checks from which the warnings come. A rollback may be urgent, and its release may hang.
const CheckTime = 3 * time.Second

// Unchecked is the warning if the checks have taken longer than CheckTime.
const Unchecked = "the members have not reported within 3s whether they could start again."

// CheckOptions returns the options for the checks from which the warnings come. skip has the IDs that the operator
// skips. The release to leave need not be ready.
func CheckOptions(skip []string) api.CheckOptions {
	return api.CheckOptions{Skip: append([]string{api.CheckServerReady}, skip...)}
}

// NeedsConsent reports whether check warns that a server may fail to restart, or of data that a rollback cannot
// restore.
func NeedsConsent(check api.Check) bool {
	relevant := check.ID == api.CheckNextStart || check.ID == CheckDataCopy
	return relevant && check.Result == api.Fail && check.Severity == api.Warning
}

// relevant returns those of checks, which are about an upgrade, that also concern the restarts of the rollback.
func (r *rollback) relevant(checks []api.Check) (relevant []api.Check) {
	ids := []string{api.CheckNextStart, api.CheckCertificate, CheckDataCopy, CheckRestartEffects}
	for _, check := range checks {
		if check.Result != api.Fail || !slices.Contains(ids, check.ID) || slices.Contains(r.Excluded, check.Member) {
			continue
		}

		switch check.Objector {
		case "":
			relevant = append(relevant, check)
		case r.To: // the member runs the target, and does not restart
		default:
			relevant = append(relevant, r.objectionAsWarning(check))
		}
	}
	return relevant
}

// objectionAsWarning returns check, which the Startable hook of the version to leave has failed, as the warning that it
// is in an operator's rollback.
func (r *rollback) objectionAsWarning(check api.Check) api.Check {
	target := cmp.Or(r.To, "the previous version")
	check.Severity = api.Warning
	check.Title = check.Objector + ", which this rollback replaces, could not start again:"
	check.Seen = strconv.Quote(check.Seen)
	check.Fix.Text = "none, if the settings are already those of " + target +
		". If they have a mistake, correct it first: neither version may start."
	return check
}

// CheckWarnings describes the failed checks. Members with the same finding share one warning.
func CheckWarnings(checks []api.Check) []string {
	var findings []string // in the order of checks
	membersWith := map[string][]string{}
	for _, check := range checks {
		if check.Result != api.Fail {
			continue
		}

		finding := strings.TrimSpace(check.Title + " " + check.Seen)
		if check.Fix.Text != "" {
			finding = strings.TrimSuffix(finding, ".") + ". Fix: " + check.Fix.Text
		}
		if membersWith[finding] == nil {
			findings = append(findings, finding)
		}
		membersWith[finding] = append(membersWith[finding], check.Member)
	}

	var warnings []string
	for _, finding := range findings {
		warnings = append(warnings, humanize.List(membersWith[finding], maxNamed)+": "+finding)
	}
	return warnings
}
