package decide

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A failed run records advice for the operator.
func TestRemedyInRecord(t *testing.T) {
	const wantPrefix = "failed: what happened. Now: m1 1, m2 1, m3 1."

	for reason, wantAdvice := range map[string]string{
		"PutBack":             "Next: stage a fixed release, or retry --skip-check failed-before.",
		"NoWayBack":           "Next: check the log of m2; then stage a fixed release.",
		"MemberTimeout":       "Next: check the log of m2; then retry.",
		"RemovedByTheCluster": "Next: retry.",
		"PrerequisiteFailed":  "Next: fix the failed check on m2; then retry.",
	} {
		v := three()

		got := v.FailRun(v.Draft(), "m2", reason, "what happened").Run.FinalState

		if !strings.HasPrefix(got, wantPrefix) || !strings.Contains(got, wantAdvice) {
			t.Errorf("%s: final message %q, want %q and then %q", reason, got, wantPrefix, wantAdvice)
		}
	}
}

// A cancelled run is not described as failed, and needs no advice.
func TestNoRemedyAfterCancellation(t *testing.T) {
	const wantPrefix = "what happened. Now: m1 1, m2 1, m3 1."
	v := three()

	got := v.FailRun(v.Draft(), "m2", "Cancelled", "what happened").Run.FinalState

	if !strings.HasPrefix(got, wantPrefix) || strings.Contains(got, "Next") {
		t.Errorf("final message %q, want %q and no advice", got, wantPrefix)
	}
}

// If the only obstacle is that the binary was rolled back before, the advice is to override that check. Checking again
// would find nothing else.
func TestRemedyAfterFailedBefore(t *testing.T) {
	for _, c := range []struct {
		check      string // the only check that has failed; "" if several have
		wantAdvice string
	}{
		{
			check:      "failed-before",
			wantAdvice: "Next: stage a fixed release, or retry --skip-check failed-before.",
		},
		{
			check:      "dir-space",
			wantAdvice: "Next: fix the failed check on m2; then retry.",
		},
		{
			check:      "",
			wantAdvice: "Next: fix the failed check on m2; then retry.",
		},
	} {
		v := three()
		v.Run.Started = v.Now
		v.Run.Plan = "p"
		v.report("m2", func(r *runstate.Report) {
			r.Checked = &runstate.Checked{Run: v.Run.ID, Reason: "PrerequisiteFailed", Text: "so it is", Check: c.check}
		})

		v.Run = v.FailRun(v.Draft(), "m2", "PrerequisiteFailed", "what happened").Run

		if !strings.HasSuffix(v.Run.FinalState, c.wantAdvice) {
			t.Errorf("check %q: final message %q, want the suffix %q", c.check, v.Run.FinalState, c.wantAdvice)
		}
	}
}

// The final message has the version of a member that has rolled back, even if its report still describes the replaced
// binary.
func TestFinalLineAfterLocalRollback(t *testing.T) {
	for reportedBinary, want := range map[string]string{
		"new": "Now: m1 1, m2 1, m3 1.",   // the report is outdated, so its previous version applies
		"old": "Now: m1 1, m2 1.9, m3 1.", // the report is current
	} {
		v := three()
		v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) {
			t.Reason = "PutBack"
			t.Digest = "new"
		})
		v.report("m2", func(r *runstate.Report) {
			r.Program = reportedBinary
			r.Version = "1.9"
			r.Previous = "1"
		})

		got := v.FailRun(v.Draft(), "m2", "PutBack", "what happened").Run.FinalState

		if !strings.Contains(got, want) {
			t.Errorf("m2 reports the %s binary: final message %q, want %q in it", reportedBinary, got, want)
		}
	}
}

func TestFinalStateNamesTheProcessThatServes(t *testing.T) {
	const want = "Now: m1 1 (its old process still serves with 0.9), m2 1, m3 1."
	v := three()
	v.Local.ServedBy = "0.9"

	if got := v.FailRun(v.Draft(), "", "Cancelled", "cancelled").Run.FinalState; !strings.Contains(got, want) {
		t.Errorf("final message %q, want %q", got, want)
	}
}
