package decide

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A failed run records advice for the operator. A cancelled run needs none.
func TestRemedyInRecord(t *testing.T) {
	for reason, want := range map[string]string{
		"PutBack":             "Next: stage a fixed release, or retry --skip-check failed-before.",
		"NoWayBack":           "Next: check the log of m2; then stage a fixed release.",
		"MemberTimeout":       "Next: check the log of m2; then retry.",
		"RemovedByTheCluster": "Next: retry.",
		"PrerequisiteFailed":  "Next: fix the failed check on m2; then retry.",
		"Cancelled":           "",
	} {
		v := three()
		final := v.FailRun(v.Draft(), "m2", reason, "what happened").Run.FinalState
		text, failed := strings.CutPrefix(final, "failed: ")
		if failed == (reason == "Cancelled") || !strings.HasPrefix(text, "what happened. Now: m1 1, m2 1, m3 1.") ||
			want == "" && strings.Contains(final, "Next") || !strings.Contains(final, want) {
			t.Errorf("%s: %q, want %q", reason, final, want)
		}
	}
}

// If the only obstacle is that the binary was rolled back before, the advice is to override that check. Checking again
// would find nothing else.
func TestRemedyAfterFailedBefore(t *testing.T) {
	for check, want := range map[string]string{
		"failed-before": "Next: stage a fixed release, or retry --skip-check failed-before.",
		"dir-space":     "Next: fix the failed check on m2; then retry.",
		"":              "Next: fix the failed check on m2; then retry.",
	} {
		no := &api.Refusal{Reason: "PrerequisiteFailed", Checks: []api.Check{{ID: check}, {ID: "container"}}}
		if check != "" {
			no.Checks = no.Checks[:1]
		}
		v := three()
		v.Run.Started = v.Now
		v.Run.Plan = "p"
		v.report("m2", func(r *tracking.Report) {
			r.Checked = &tracking.Checked{Run: v.Run.ID, Reason: no.Reason, Text: "so it is", Check: check}
		})
		v.Run = v.FailRun(v.Draft(), "m2", no.Reason, "what happened").Run
		if !strings.HasSuffix(v.Run.FinalState, want) {
			t.Errorf("%s: %q, want %q", check, v.Run.FinalState, want)
		}
		if got := v.StatusRun().FailedCheck; check == "" && got != nil || check != "" && (got == nil || *got != check) {
			t.Errorf("%s: the status names %v", check, got)
		}
	}
}

// The final message has the version of a member that has rolled back, even if its report still describes the replaced
// binary.
func TestFinalLineAfterLocalRollback(t *testing.T) {
	for bin, want := range map[string]string{"new": "m2 1", "old": "m2 1.9"} { // 1.9 is from its own report
		v := three()
		v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) { t.Reason, t.Digest = "PutBack", "new" })
		r := v.Reports["m2"]
		r.Program = bin
		r.Version = "1.9"
		r.Previous = "1"
		v.Reports["m2"] = r
		final := v.FailRun(v.Draft(), "m2", "PutBack", "what happened").Run.FinalState
		if !strings.Contains(final, "Now: m1 1, "+want+", m3 1.") {
			t.Errorf("report of the %s program: %q, want %s", bin, final, want)
		}
	}
}
