package precheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A knownCheck is the ID of a check and whether it may be skipped.
type knownCheck struct {
	id        string
	skippable bool
}

// otherChecks lists the checks of the archive, the run and the cluster, which other packages perform. Checks that only
// warn may be skipped.
var otherChecks = []knownCheck{
	{api.CheckSignature, false}, {api.CheckCounter, false}, {api.CheckExpiry, false}, {api.CheckContents, false},
	{api.CheckOlder, true}, {api.CheckIdle, false},
	{api.CheckMembers, false}, {api.CheckLeader, false}, {api.CheckQuorum, false}, {api.CheckTwoVoters, false},
	{api.CheckHandOver, true}, {api.CheckOwn, false}, {api.CheckCertificate, true}, {api.CheckPort, true},
	{api.CheckServing, true}, {api.CheckCanary, true}, {api.CheckGate, true}, {api.CheckSkipped, false},
	{api.CheckDistinct, true}, {api.CheckBusy, true}, {api.CheckAlarm, true},
	{api.CheckLeaderTrial, true}, {api.CheckSnapshotTrial, true}, {api.CheckResponseContent, true},
	{api.CheckDataReadable, true}, {api.CheckRestartAllowed, false}, {api.CheckInstalledFile, false},
}

// allChecks lists every pre-upgrade check, including those of other packages, for validating the IDs that an operator
// asks to skip.
func allChecks() []knownCheck {
	var ids []knownCheck
	for _, q := range (Machine{}).list() {
		ids = append(ids, knownCheck{q.id, q.skippable})
	}
	return append(ids, otherChecks...)
}

// ValidateSkip returns nil if every id may be skipped, and otherwise a *Refusal
// that names those that may not.
func ValidateSkip(ids []string) error {
	checks := allChecks()
	var skippable []string
	for _, check := range checks {
		if check.skippable {
			skippable = append(skippable, check.id)
		}
	}

	var unknown, mandatory []string
	for _, id := range ids {
		i := slices.IndexFunc(checks, func(check knownCheck) bool { return check.id == id })
		switch {
		case i < 0:
			unknown = append(unknown, fmt.Sprintf("%q", id))
		case !checks[i].skippable:
			mandatory = append(mandatory, id)
		}
	}

	remedy := "These may be skipped: " + strings.Join(skippable, ", ") + "."
	if len(unknown) > 0 {
		return &api.Refusal{Kind: api.Invalid, Reason: reasons.CheckUnknown, Remedy: remedy,
			Message: "there is no check called " + strings.Join(unknown, ", ")}
	}
	if len(mandatory) > 0 {
		return &api.Refusal{Kind: api.Invalid, Reason: reasons.CheckNotSkippable, Remedy: remedy,
			Message: strings.Join(mandatory, ", ") + " cannot be skipped"}
	}
	return nil
}

// Skip marks the failed, skippable checks whose IDs are in ids as skipped.
func Skip(checks []api.Check, ids []string) {
	for i := range checks {
		if k := &checks[i]; k.Skippable && k.Result == api.Fail && slices.Contains(ids, k.ID) {
			k.Result = api.Skipped
		}
	}
}

// Conclude marks the failed checks that the operator has waived in ids as skipped, and reports whether the upgrade may
// proceed because no blocking failure remains.
func Conclude(checks []api.Check, ids []string) (ready bool) {
	Skip(checks, ids)
	return !slices.ContainsFunc(checks, func(k api.Check) bool { return k.Result == api.Fail && k.Severity == api.Blocker })
}
